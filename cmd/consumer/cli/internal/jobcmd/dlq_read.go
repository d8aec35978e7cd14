package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

// dlqReader reads the dead letters of one process, or of all enabled ones.
type dlqReader struct {
	filter deadletter.Filter
	// several is set if more than one process was picked, even if some of them have no store here.
	several bool
	stores  []*manage.DeadLetters
	// failures has the errors of the processes that could not be read. They do not stop the others.
	failures error
}

// openDLQReader fails if no process has dead letters that it can open.
func openDLQReader(p *app.Program, cmd *cobra.Command, flags *dlqFilter) (*dlqReader, error) {
	filter, err := flags.filter(cmd)
	if err != nil {
		return nil, err
	}
	service, picked, err := app.OpenAndPick(p, host.RoleClient, func(cfg *config.Config) ([]*config.Process, error) { return p.PickToRead(cmd, cfg) })
	if err != nil {
		return nil, err
	}
	r := &dlqReader{filter: filter, several: len(picked) > 1}
	var keepsNone error
	for _, process := range picked {
		letters, err := manage.OpenDeadLetters(cmd.Context(), service.ForManage(), process.Name)
		switch {
		case err == nil:
			r.stores = append(r.stores, letters)
		case errors.Is(err, errors.ErrUnsupported):
			keepsNone = errors.Join(keepsNone, err)
		default:
			r.fail(process, err)
		}
	}
	if len(r.stores) == 0 {
		return nil, errors.Join(r.failures, keepsNone)
	}
	p.TrapSIGPIPE()
	return r, nil
}

func (r *dlqReader) fail(process *config.Process, err error) {
	if r.several {
		err = fmt.Errorf("process %s: %w", process.Name, err)
	}
	r.failures = errors.Join(r.failures, app.BrokerError(err))
}

// each visits the matching dead letters of one process after another, up to the limit of the filter. It
// stops at an error of visit.
func (r *dlqReader) each(ctx context.Context, visit func(*manage.DeadLetters, *deadletter.Entry) error) error {
	filter := r.filter
	filter.Limit = 0 // The limit applies to the sum, without repetitions.
	visited := 0
	isFull := func() bool { return r.filter.Limit > 0 && visited == r.filter.Limit }
	seen := newSeenLetters(r.stores)
	for _, letters := range r.stores {
		var visitErr error
		err := letters.Select(ctx, filter, func(e *deadletter.Entry) error {
			if seen.isRepeated(letters.Process, e) {
				return nil
			}
			visited++
			visitErr = visit(letters, e)
			if visitErr == nil && isFull() {
				return deadletter.ErrEnough
			}
			return visitErr
		})
		if err != nil {
			r.fail(letters.Process, err)
		}
		if visitErr != nil || isFull() || ctx.Err() != nil {
			break
		}
	}
	return r.failures
}

// entry names the process whose store has the dead letter, if the user has not. That is the process to
// replay it from, and a broker's own dead letters name none.
func (r *dlqReader) entry(letters *manage.DeadLetters, e *deadletter.Entry) manage.DeadEntry {
	entry := letters.Entry(e)
	if r.several {
		entry.Process = letters.Process.Name
	}
	return entry
}

func (r *dlqReader) unknownID() error {
	if r.several {
		return fmt.Errorf("no dead letter of an enabled process has the id %q: see consumer dlq ls", r.filter.ID)
	}
	return UnknownDeadLetter(r.stores[0].Process.Name, r.filter.ID)
}

// seenLetters recognises the dead letters of a store that several processes share. Only processes with the
// same queue can do that, so it remembers nothing about the others.
type seenLetters struct {
	processesByQueue map[string]int
	firstReader      map[letterKey]*config.Process
}

type letterKey struct {
	queue, transport, process, id string
	at                            int64
}

func newSeenLetters(stores []*manage.DeadLetters) seenLetters {
	seen := seenLetters{processesByQueue: map[string]int{}, firstReader: map[letterKey]*config.Process{}}
	for _, letters := range stores {
		seen.processesByQueue[letters.Process.Queue]++
	}
	return seen
}

// isRepeated reports whether another process has already shown e.
func (s seenLetters) isRepeated(reader *config.Process, e *deadletter.Entry) bool {
	if s.processesByQueue[reader.Queue] == 1 {
		return false
	}
	key := letterKey{queue: reader.Queue, transport: e.Record.Transport, process: e.Record.Process, id: e.ID, at: e.Record.At.Unix()}
	if s.firstReader[key] == nil {
		s.firstReader[key] = reader
	}
	return s.firstReader[key] != reader
}
