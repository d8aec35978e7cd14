package manage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/tracking"
)

// removeRecorded removes the jobs whose records meet a selection.
func (c *contentSearch) removeRecorded(ctx context.Context, s tracking.Selection) error {
	switch {
	case c.bulk.Tracker == nil:
		return nil
	case c.DryRun:
		return c.bulk.countEach(ctx, s)
	}
	return c.bulk.run(ctx, s)
}

// removeNotices removes the records of handled cancel notices. A waiting one stays, because its handler may have a
// lock to release.
func (c *contentSearch) removeNotices(ctx context.Context) error {
	if c.bulk.Tracker == nil || c.selection.Type != "" || c.selection.TypePattern != "" {
		return nil
	}
	inPayload := slicex.Map(c.Conditions, func(condition jobmatch.Condition) string { return "payload." + condition.String() })
	notices := tracking.Selection{Process: c.selection.Process, Type: jobmeta.NoticeType, Where: strings.Join(inPayload, " ")}
	return c.bulk.Queries.Select(ctx, notices, tracking.States(), func(refs []track.Ref) error {
		var handled []string
		for _, ref := range refs {
			if ref.State.Finished() {
				handled = append(handled, ref.ID)
			} else {
				c.NoteKept("a cancel notice of %s has a payload: repeat this when a worker has handled it", ref.Process)
			}
		}
		if handled == nil {
			return nil
		}
		return c.removeRecorded(ctx, tracking.Selection{IDs: handled})
	}, nil)
}

// uncheckedJob is the error with which a tracker skips a record that it cannot compare.
type uncheckedJob interface {
	error
	Ref() track.Ref
}

// selectRecords is Queries.Select that compares the message or dead letter of a job whose record lacks the payload.
func (c *contentSearch) selectRecords(ctx context.Context, s tracking.Selection, visit func([]track.Ref) error) error {
	choose := func(refs []track.Ref) error {
		refs = slices.DeleteFunc(refs, func(ref track.Ref) bool { return c.owned[ref.ID] })
		for _, ref := range refs[:min(len(refs), c.bulk.room())] {
			// The removal may skip a job, so only a dry run counts it at once.
			key := c.keyOf(ref.Process, ref.ID)
			c.chosen[key] = c.chosen[key] || c.DryRun
		}
		return visit(refs)
	}
	var roundErr error
	err := c.bulk.Queries.Select(ctx, s, tracking.States(), choose, func(reason error) {
		unchecked, isUnchecked := errors.AsType[uncheckedJob](reason)
		if !isUnchecked {
			c.bulk.skip(reason)
		} else if roundErr == nil {
			c.addUnchecked(unchecked)
		}
		if len(c.unchecked) >= deadRound {
			roundErr = c.compareUnchecked(ctx, choose)
		}
	})
	err = cmp.Or(err, roundErr)
	if err != nil {
		return err
	}
	return c.compareUnchecked(ctx, choose)
}

func (c *contentSearch) addUnchecked(job uncheckedJob) {
	if job.Ref().State == tracking.StateComplete {
		c.noteIncomparable(job)
	} else {
		c.unchecked = append(c.unchecked, job)
	}
}

// noteIncomparable takes a finished job whose payload is stored nowhere. That is a failure only if no payload is ever
// stored, because the filter then finds no finished job at all.
func (c *contentSearch) noteIncomparable(job uncheckedJob) {
	if c.deps.StartupConfig().Tracking.Options.OmitPayloads {
		c.bulk.skip(job)
		return
	}
	c.NoteUnsearched("the results and logs of finished jobs of %s that exceed tracking.max_value_size, which stay until their records expire", job.Ref().Process)
}

// compareUnchecked passes the collected jobs that match to choose.
func (c *contentSearch) compareUnchecked(ctx context.Context, choose func([]track.Ref) error) error {
	type place struct {
		process string
		isDead  bool
	}
	byPlace := map[place]map[string][]uncheckedJob{}
	for _, job := range c.unchecked {
		ref := job.Ref()
		at := place{ref.Process, ref.State == tracking.StateDead}
		if byPlace[at] == nil {
			byPlace[at] = map[string][]uncheckedJob{}
		}
		byPlace[at][ref.ID] = append(byPlace[at][ref.ID], job)
	}
	c.unchecked = nil
	for at, unseen := range byPlace {
		err := choose(c.compareAt(ctx, at.process, at.isDead, unseen))
		if err != nil {
			return err
		}
	}
	return nil
}

// compareAt reads the queues or the dead letters of a process, and returns those of the jobs that match.
func (c *contentSearch) compareAt(ctx context.Context, process string, isDead bool, unseen map[string][]uncheckedJob) (matches []track.Ref) {
	compare := func(job *core.Job) {
		sameID := unseen[job.ID]
		i := slices.IndexFunc(sameID, func(u uncheckedJob) bool { return u.Ref().Describes(job) })
		if i < 0 {
			return
		}
		if c.Matches(job) {
			matches = append(matches, sameID[i].Ref())
		}
		unseen[job.ID] = slices.Delete(sameID, i, i+1)
	}
	var err error
	if isDead {
		err = c.eraseLetters(ctx, process, func(job *core.Job) bool {
			compare(job)
			return false
		}, nil)
	} else {
		err = readQueues(ctx, c.deps, process, compare)
	}
	for _, sameID := range unseen {
		for _, job := range sameID {
			if err != nil && job.Ref().State != tracking.StateDiscarded {
				c.bulk.skip(job)
			} else {
				c.noteIncomparable(job)
			}
		}
	}
	return matches
}
