package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/tracking"
)

// contentSearch is a removal by conditions on payload and meta. Records expire, and some jobs never get one, so it also
// applies the conditions to the messages and dead letters themselves.
type contentSearch struct {
	bulk *bulk
	*erasure
	selection tracking.Selection
	// needsAccess makes a missing permission an error instead of a note.
	needsAccess bool

	// chosen has a hash for each job that is to go. The value is true once the report counts it.
	chosen map[uint64]bool
	seed   maphash.Seed
	// unchecked has the jobs whose records cannot be compared, but that may have a message or dead letter.
	unchecked []uncheckedJob
	// metWorker means that a worker has had a matching job, and so may have written a new record.
	metWorker bool
}

func newContentSearch(b *bulk, s tracking.Selection) *contentSearch {
	b.search = &contentSearch{bulk: b, erasure: b.erasure, selection: s, chosen: map[uint64]bool{}, seed: maphash.MakeSeed()}
	return b.search
}

func (c *contentSearch) run(ctx context.Context) error {
	if !c.appliesToMessages() {
		return c.removeRecorded(ctx, c.selection)
	}
	// Notices go first, because the removal of the records sends further ones.
	failures := c.removeNotices(ctx)
	if failures == nil {
		failures = c.removeRecorded(ctx, c.selection)
	}
	names, err := c.processNames(ctx)
	failures = cmp.Or(failures, err)
	for _, name := range names {
		messagesErr := c.removeMessages(ctx, name)
		lettersErr := c.removeLetters(ctx, name)
		if c.selection.Process == "" && c.isUnused(ctx, name) { // Its broker may not even exist.
			continue
		}
		c.processes[name] = true
		failures = errors.Join(failures, c.explain("messages", name, messagesErr), c.explain("dead letters", name, lettersErr))
	}
	// A job is skipped if it has died or was published again just as its turn came.
	report := &c.bulk.report
	mayHaveRecords := c.metWorker || report.Skipped > 0
	if failures != nil || report.Failed > 0 || !mayHaveRecords {
		return failures
	}
	c.bulk.selected = report.Done
	report.Skipped = 0
	report.Detail = ""
	return c.removeRecorded(ctx, c.selection)
}

// appliesToMessages is false if the selection asks for something that only a record has.
func (c *contentSearch) appliesToMessages() bool {
	q, _ := track.QueryOf(c.selection)
	return c.selection.IDs == nil && q == tracking.Query{Process: q.Process, Type: q.Type, TypePattern: q.TypePattern, Where: q.Where, Limit: q.Limit}
}

// processNames adds those that have records, because a program without a config file declares no queue.
func (c *contentSearch) processNames(ctx context.Context) (names []string, err error) {
	if c.selection.Process != "" {
		return []string{c.selection.Process}, nil
	}
	if c.bulk.Tracker != nil {
		names, err = c.bulk.Queries.Processes(ctx)
	}
	for _, process := range c.deps.Config().Processes {
		names = append(names, process.Name)
		if process.Library != "" {
			c.NoteUnsearched("the finished and failed jobs that the framework of %s stores itself", process.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// explain turns an error that a repeat would meet again into a note.
func (c *contentSearch) explain(place, process string, err error) error {
	isImpossible := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrUnknownProcess)
	isExcused := isOutOfReach(err) && !c.needsAccess
	if isImpossible || isExcused {
		c.NoteUnsearched("the %s of %s that have no record: %s", place, process, host.Masked(err))
	} else if err != nil {
		return fmt.Errorf("%s of %s: %w", place, process, err)
	}
	return nil
}

// isUnused reports whether a process is only in the config, as the alternatives that init writes are.
func (c *contentSearch) isUnused(ctx context.Context, name string) bool {
	process := c.deps.Config().Process(name)
	return process != nil && !process.Enabled && c.deps.Addresses.WasNeverUsed(ctx, name)
}

func (c *contentSearch) matches(job *core.Job) bool {
	s := c.selection
	isOtherType := s.Type != "" && s.Type != job.Type
	missesPattern := s.TypePattern != "" && !glob.Match(s.TypePattern, job.Type)
	return !isOtherType && !missesPattern && !c.owned[job.ID] && c.Matches(job)
}

func (c *contentSearch) keyOf(process, id string) uint64 {
	return maphash.Comparable(c.seed, [2]string{process, id})
}

// choose reports whether a matching job is to be deleted now. A dry run only counts it.
func (c *contentSearch) choose(process, id string) bool {
	key := c.keyOf(process, id)
	_, isChosen := c.chosen[key]
	if !isChosen && c.bulk.room() == 0 {
		return false
	}
	if !isChosen {
		c.bulk.selected++
		c.chosen[key] = false
	}
	if c.DryRun {
		c.count(process, id)
	}
	return !c.DryRun
}

func (c *contentSearch) count(process, id string) {
	key := c.keyOf(process, id)
	if !c.chosen[key] {
		c.chosen[key] = true
		c.bulk.report.Done++
	}
}

func (c *contentSearch) removeMessages(ctx context.Context, process string) error {
	undeleted := map[string]*core.Job{}
	matching := sweep{deps: c.deps, change: host.Change{Kind: host.Erase, Process: process, Erasure: c.Erasure}}
	matching.covers = func(job *core.Job) bool {
		isCovered := c.matches(job) && c.choose(process, job.ID)
		if isCovered {
			undeleted[job.ID] = job
		}
		return isCovered
	}
	matching.deleting = func(job *core.Job) {
		delete(undeleted, job.ID)
		c.count(process, job.ID)
	}
	held, err := matching.run(ctx)
	if err != nil || !held {
		return err
	}
	c.metWorker = true
	if c.bulk.Tracker != nil {
		err = c.bulk.In(process).Actions.Withdraw(ctx, slices.Collect(maps.Values(undeleted)), time.Time{})
	}
	if err == nil {
		held, err = matching.untilDropped(ctx)
	}
	if held {
		c.noteHeld(process)
	}
	return err
}

func (c *contentSearch) removeLetters(ctx context.Context, process string) error {
	covers := func(job *core.Job) bool { return c.matches(subjectOf(job)) && c.choose(process, job.ID) }
	return c.eraseLetters(ctx, process, covers, func(entries []*deadletter.Entry) {
		for _, entry := range entries {
			c.count(process, entry.Record.Job.ID)
		}
	})
}

// subjectOf returns the cancelled job in a notice, and any other job as it is.
func subjectOf(job *core.Job) *core.Job {
	if job.Type != jobmeta.NoticeType {
		return job
	}
	cancelled, err := core.Decode(job.Payload)
	if err != nil {
		return job
	}
	return cancelled
}
