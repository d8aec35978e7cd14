package reconcile

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
)

// These bound the search of one queue.
const (
	maxSearched      = 10_000
	maxSearchedBytes = 32 << 20
)

var errTooLong = errors.New("the queue is too long to search")

// Message holds the fields of a queued job that a search keeps.
type Message struct {
	ID      string
	Attempt int
	// Saves counts the job's checkpoints.
	Saves int64

	created, due time.Time
}

// search adds the messages of a queue to a scan, and reports whether it has read all of them.
func (r *Reconciler) search(ctx context.Context, s *scan, queue *config.Process, stats core.QueueStats) bool {
	driver, _ := r.Connections.CurrentDriver(queue.Transport) // It has just counted the queue.
	searcher, canSearch := driver.(brokerops.Searcher)
	if !canSearch || valueOf(stats.Ready)+valueOf(stats.Delayed)+valueOf(stats.InFlight) > maxSearched {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	parser := queue.Parser()
	var read, readBytes int
	err := searcher.Search(ctx, r.Binding(queue), func(stored transport.StoredJob) error {
		read++
		readBytes += len(stored.Body)
		// The count leaves room for new messages, and for those that are read twice.
		if read > 2*maxSearched || readBytes > maxSearchedBytes {
			return errTooLong
		}
		job, err := parser.Parse(ctx, stored.Delivery())
		if errors.Is(err, core.ErrDecodeLater) {
			return err
		}
		if job != nil {
			m := Message{ID: strings.Clone(job.ID), Attempt: cmp.Or(stored.Attempt, job.Attempt), Saves: job.Checkpoint().Saves, due: stored.Due}
			m.created, _ = job.Created()
			s.messages[m.ID] = append(s.messages[m.ID], m)
		}
		return nil
	})
	if errors.Is(err, errTooLong) {
		s.size += maxSearched
	}
	return err == nil
}
