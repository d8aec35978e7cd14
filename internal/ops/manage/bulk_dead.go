package manage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
)

const (
	// deadRound is how many dead jobs share one pass over the dead letters. They take about 5 MiB.
	deadRound = 25_000
	// orphanBatch is the batch size for dead jobs without a dead letter, whose sizes are not kept.
	orphanBatch = 64
)

// changeDead acts on the collected dead jobs, with one pass over the dead letters of each process.
func (b *bulk) changeDead(ctx context.Context) error {
	refs := b.dead
	b.dead = nil
	slices.SortFunc(refs, func(x, y track.Ref) int { return cmp.Or(cmp.Compare(x.Process, y.Process), cmp.Compare(x.ID, y.ID)) })
	for len(refs) > 0 {
		n := 1
		for n < len(refs) && refs[n].Process == refs[0].Process {
			n++
		}
		orphans, err := b.changeLetters(ctx, refs[:n])
		for batch := range slices.Chunk(orphans, orphanBatch) {
			err = cmp.Or(err, ctx.Err())
			if err == nil {
				err = b.change(ctx, batch)
			}
		}
		if err != nil {
			return err
		}
		refs = refs[n:]
	}
	return nil
}

// changeLetters replays or purges the dead letters of jobs of one process. It returns the jobs
// that have none.
func (b *bulk) changeLetters(ctx context.Context, refs []track.Ref) ([]track.Ref, error) {
	pass := b.purgeLetters
	if b.action == ActionRetry {
		pass = b.replayLetters
	}
	all, unreachable := allDeadLetters(ctx, b.deps, refs[0].Process)
	for _, letters := range all {
		if err := cmp.Or(ctx.Err(), letters.awaitLetters(ctx, refs)); err != nil {
			return nil, err
		}
		wanted := &wantedLetters{refs: refs, found: make([]bool, len(refs))}
		if err := pass(ctx, letters, wanted); err != nil {
			return nil, err
		}
		refs = wanted.missing()
		if len(refs) == 0 {
			return nil, nil
		}
	}
	return refs, unreachable
}

func (b *bulk) replayLetters(ctx context.Context, letters *DeadLetters, wanted *wantedLetters) error {
	// The replay's context ends between two batches, so that no confirmation is abandoned.
	replay, stop := finishing(ctx)
	defer stop()
	before := b.report.Done
	report, err := letters.Replay(replay, "", wanted.filter(), deadops.ReplayOptions{DropCheckpoint: b.dropsCheckpoint, Progress: func(r deadletter.Report) {
		b.report.Done = before + r.Replayed
		b.progress()
		if ctx.Err() != nil {
			stop()
		}
	}})
	b.report.Done = before + report.Replayed
	b.report.Incomplete = b.report.Incomplete || errors.Is(err, deadletter.ErrUnconfirmed)
	for range report.Refused {
		b.skip(report.Refusal)
	}
	b.fail(report.TooLarge, errors.New("a dead letter exceeds the max_size of its process"))
	b.fail(report.Unreadable, errors.New("a dead letter is unreadable"))
	b.fail(report.Doubled, errors.New("a job was published, but its dead letter may remain"))
	return cmp.Or(ctx.Err(), err, b.Recorder.Flush(ctx))
}

// purgeLetters removes each record after its dead letter, so that a failed call can be repeated.
func (b *bulk) purgeLetters(ctx context.Context, letters *DeadLetters, wanted *wantedLetters) error {
	purge, stop := context.WithCancel(ctx)
	defer stop()
	var storeErr error
	_, err := letters.purgeRecorded(purge, wanted.filter(), deadops.PurgeOptions{Purged: func(entries []*deadletter.Entry) {
		refs := slicex.Map(entries, func(e *deadletter.Entry) track.Ref { return wanted.refs[wanted.position(e)] })
		storeErr = b.change(ctx, refs)
		if storeErr != nil {
			stop()
		}
	}})
	b.report.Incomplete = b.report.Incomplete || errors.Is(err, deadletter.ErrUnconfirmed)
	return cmp.Or(storeErr, err)
}

// wantedLetters matches the first dead letter of each job.
type wantedLetters struct {
	refs  []track.Ref // sorted by id
	found []bool
}

func (w *wantedLetters) filter() deadletter.Filter {
	filter := deadletter.Filter{Where: w, Limit: len(w.refs)}
	if len(w.refs) == 1 {
		filter.ID = w.refs[0].ID // a store with an index uses it
	}
	return filter
}

// position returns the index of the job that e comes from, or -1.
func (w *wantedLetters) position(e *deadletter.Entry) int {
	job := e.Record.Job
	if job == nil {
		return -1
	}
	i, _ := slices.BinarySearchFunc(w.refs, job.ID, func(r track.Ref, id string) int { return strings.Compare(r.ID, id) })
	for ; i < len(w.refs) && w.refs[i].ID == job.ID; i++ {
		if w.refs[i].Describes(job) {
			return i
		}
	}
	return -1
}

func (w *wantedLetters) Match(e *deadletter.Entry) bool {
	i := w.position(e)
	if i < 0 || w.found[i] {
		return false
	}
	w.found[i] = true
	return true
}

func (w *wantedLetters) missing() (refs []track.Ref) {
	for i, ref := range w.refs {
		if !w.found[i] {
			refs = append(refs, ref)
		}
	}
	return refs
}
