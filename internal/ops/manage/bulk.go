package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// Action is what a bulk action does to each job.
type Action string

// The bulk actions.
const (
	ActionRetry  Action = "retry"
	ActionCancel Action = "cancel"
	ActionRemove Action = "remove"
)

// states returns the states of the jobs that an action applies to.
func (a Action) states() []tracking.State {
	return slices.DeleteFunc(tracking.States(), func(s tracking.State) bool {
		cannotRetry := a == ActionRetry && (s == tracking.StateInactive || s == tracking.StateActive)
		cannotCancel := a == ActionCancel && s.Finished()
		return cannotRetry || cannotCancel
	})
}

// statesOf narrows states to a selection. A retry by filter takes other jobs than failed ones only by their state,
// because it would repeat their work or run them early.
func (a Action) statesOf(s tracking.Selection) []tracking.State {
	if a == ActionRetry && s.State == "" && s.IDs == nil {
		return []tracking.State{tracking.StateFailed, tracking.StateDead}
	}
	return a.states()
}

// batchGrace is how long the current batch may continue after an interruption. Finishing it
// avoids duplicates.
const batchGrace = 10 * time.Second

// finishing returns a context that ends batchGrace after ctx.
func finishing(ctx context.Context) (context.Context, context.CancelFunc) {
	return wait.WithGrace(ctx, batchGrace, math.MaxInt64)
}

// maxReviewedIDs is how many ids are looked for one by one among the inserted jobs, which takes several statements for each.
const maxReviewedIDs = 16

// errLimit ends a selection at ActionOptions.Limit.
var errLimit = errors.New("the limit is reached")

// bulk is one call of Apply.
type bulk struct {
	*Jobs
	action   Action
	opts     tracking.ActionOptions
	report   tracking.ActionReport
	selected int
	dead     []track.Ref // collected for one pass over the dead letters
	// pending has the other jobs that are selected and not changed yet.
	pending []track.Ref
	erasure *erasure
	// search is set for a removal by content.
	search *contentSearch
	// withdrawn has the cancelled and replaced jobs that share one pass over their queues.
	withdrawn *libraryJobs
}

// Apply retries, cancels or removes the selected jobs, oldest first. If ctx ends, it finishes its
// current batch and returns the context's error. A job that refuses the action does not stop it.
func (j *Jobs) Apply(ctx context.Context, action Action, s tracking.Selection, opts tracking.ActionOptions) (tracking.ActionReport, error) {
	q, err := track.QueryOf(s)
	err = cmp.Or(err, checkActionLimit(opts.Limit))
	if err != nil {
		return tracking.ActionReport{}, err
	}
	if q.State != "" && !slices.Contains(action.states(), q.State) {
		allowed := strings.Join(StateLabels(action.states()), ", ")
		return tracking.ActionReport{}, host.Errorf(tracking.ErrInvalid, "%s does not apply to %s jobs, only to %s", action, q.State.Label(), allowed)
	}
	selectsWaiting := slices.Contains([]tracking.State{"", tracking.StateInactive, tracking.StateDelayed}, q.State)
	mayMatchInserted := s.IDs == nil && selectsWaiting && action != ActionRetry
	if mayMatchInserted || len(s.IDs) > maxReviewedIDs {
		j.deps.Inserts.ReviewAll(ctx, j.Tracker, s.Process)
	} else {
		j.deps.Inserts.ReviewJobs(ctx, j.Tracker, s.Process, s.IDs...)
	}
	if selectsWaiting && action != ActionRetry {
		if err := j.recordUnseen(ctx, s.Process, s.IDs...); err != nil {
			return tracking.ActionReport{}, err
		}
	}
	b := &bulk{Jobs: j.DroppingCheckpoint(opts.DropCheckpoint), action: action, opts: opts, erasure: newErasure(j.deps)}
	if opts.DryRun {
		err = b.apply(ctx, s, q)
		b.report.Kept = b.erasure.kept(ctx)
	} else {
		finished := logAction(ctx, j.deps.Settings, string(action), opts.Limit, selectionAttr(s))
		err = b.apply(ctx, s, q)
		b.report.Kept = b.erasure.kept(ctx)
		finished(b.report, err)
	}
	if err == nil && b.report.Done+b.report.Failed == 0 && s.Process != "" {
		_, err = j.deps.Process(s.Process) // probably misspelt
	}
	return b.report, err
}

func (b *bulk) apply(ctx context.Context, s tracking.Selection, q tracking.Query) error {
	switch {
	case b.action == ActionRemove && s.Where != "":
		_ = b.erasure.setFilter(s.Where, b.opts.DryRun) // The selection has been checked.
		return newContentSearch(b, s).run(ctx)
	case b.opts.DryRun:
		return b.count(ctx, s, q)
	}
	return b.run(ctx, s)
}

func checkActionLimit(limit int) error {
	if limit < 0 {
		return host.Errorf(host.ErrInvalid, "the limit %d is negative", limit)
	}
	return nil
}

// count reads the indexes' sizes if they answer the question, and otherwise the jobs.
func (b *bulk) count(ctx context.Context, s tracking.Selection, q tracking.Query) error {
	b.report.States = map[tracking.State]int{}
	counted := tracking.Query{Process: q.Process, Type: q.Type, State: q.State, Limit: q.Limit}
	if s.IDs != nil || q != counted || b.opts.Limit > 0 {
		return b.countEach(ctx, s)
	}
	counts, err := b.Queries.Counts(ctx, q.Process, q.Type)
	for _, state := range b.action.statesOf(s) {
		if n := int(counts[state]); n > 0 && (q.State == "" || q.State == state) {
			b.report.States[state] = n
			b.report.Done = b.report.Done + n
		}
	}
	return err
}

func (b *bulk) countEach(ctx context.Context, s tracking.Selection) error {
	if b.report.States == nil {
		b.report.States = map[tracking.State]int{}
	}
	return b.each(ctx, s, func(refs []track.Ref) error {
		for _, ref := range refs {
			b.report.States[ref.State]++
		}
		b.report.Done += len(refs)
		return nil
	})
}

// room is how many more jobs the limit allows.
func (b *bulk) room() int { return max(cmp.Or(b.opts.Limit, math.MaxInt)-b.selected, 0) }

// each visits the selected jobs up to the limit.
func (b *bulk) each(ctx context.Context, s tracking.Selection, visit func([]track.Ref) error) (err error) {
	limited := func(refs []track.Ref) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		refs = refs[:min(len(refs), b.room())]
		b.selected += len(refs)
		if err := visit(refs); err != nil || b.room() > 0 {
			return err
		}
		return errLimit
	}
	if b.search != nil {
		err = b.search.selectRecords(ctx, s, limited)
	} else {
		err = b.Queries.Select(ctx, s, b.action.statesOf(s), limited, b.skip)
	}
	if errors.Is(err, errLimit) {
		return nil
	}
	return err
}

func (b *bulk) run(ctx context.Context, s tracking.Selection) error {
	b.withdrawn = newLibraryJobs(b.deps, b.Tracker)
	defer b.withdrawn.eraseStale(ctx)
	err := b.each(ctx, s, func(refs []track.Ref) error {
		var blocking []track.Ref
		for _, ref := range refs {
			switch {
			case ref.State == tracking.StateDead:
				b.dead = append(b.dead, ref)
			case ref.BlocksKey && b.action == ActionRetry:
				blocking = append(blocking, ref)
			default:
				b.pending = append(b.pending, ref)
			}
		}
		err := b.resumeAll(ctx, blocking)
		if err != nil {
			return err
		}
		// Each round of a removal reads whole queues, so the rounds grow.
		if b.action != ActionRemove || len(b.pending) >= min(b.report.Done, deadRound) {
			err = b.changePending(ctx)
		}
		if err != nil || len(b.dead) < deadRound {
			return err
		}
		return b.changeDead(ctx)
	})
	if err == nil {
		err = b.changePending(ctx)
	}
	if err != nil {
		return err
	}
	return b.changeDead(ctx)
}

func (b *bulk) changePending(ctx context.Context) error {
	refs := b.pending
	b.pending = nil
	return b.change(ctx, refs)
}

// change acts on the records of one batch, even if ctx ends meanwhile.
func (b *bulk) change(ctx context.Context, refs []track.Ref) (err error) {
	if len(refs) == 0 {
		return nil
	}
	if err := b.checkWorkers(ctx, refs...); err != nil {
		return err
	}
	ctx, cancel := finishing(ctx)
	defer cancel()
	var errs []error
	switch b.action {
	case ActionRetry:
		errs, err = b.replaceAll(ctx, refs)
		b.noteWithdrawn(ctx, refs, errs)
	case ActionCancel:
		errs, err = b.Actions.CancelAll(ctx, refs)
		err = cmp.Or(err, newLibraryJobs(b.deps, b.Tracker, refs...).cancelRecords(ctx))
		b.noteWithdrawn(ctx, refs, errs)
	case ActionRemove:
		errs, err = b.erasure.remove(ctx, b.Tracker, refs)
	}
	return b.tally(refs, errs, err)
}

func (b *bulk) noteWithdrawn(ctx context.Context, refs []track.Ref, errs []error) {
	for i, ref := range refs {
		if errs[i] == nil && !ref.State.Finished() {
			b.withdrawn.add(ref)
		}
	}
	if b.withdrawn.size >= deadRound {
		b.withdrawn.eraseStale(ctx)
	}
}

// tally adds the result of each job to the report. It returns err, which is the error of the whole batch.
func (b *bulk) tally(refs []track.Ref, errs []error, err error) error {
	for i, err := range errs {
		switch {
		case err == nil && b.search != nil:
			b.search.count(refs[i].Process, refs[i].ID)
		case unlessResumed(err) == nil:
			b.report.Done++
		case errors.Is(err, tracking.ErrNotFound), errors.Is(err, tracking.ErrWrongState):
			b.skip(err)
		default:
			b.fail(1, fmt.Errorf("job %q: %w", refs[i].ID, err))
		}
	}
	// The broker or the store may have applied what it did not confirm.
	b.report.Incomplete = b.report.Incomplete || err != nil
	b.progress()
	return err
}

// isBrokerError reports whether a publish failed for a reason that later jobs would meet too.
func isBrokerError(err error) bool {
	if errors.Is(err, tracking.ErrWrongState) {
		return false
	}
	return unlessResumed(err) != nil && !errors.Is(err, core.ErrTooLarge) && !errors.Is(err, host.ErrUnknownProcess)
}

const maxDetailBytes = 512

func (b *bulk) skip(reason error) {
	// A removal must not pass for complete while it may have left some of the jobs that it was meant for.
	if b.action == ActionRemove && errors.Is(reason, track.ErrUnchecked) {
		b.fail(1, fmt.Errorf("%w: select it by its id or another field, or narrow the filter by process or type", reason))
		return
	}
	b.report.Skipped++
	if b.report.Detail == "" {
		b.report.Detail = errtext.Cut(reason.Error(), maxDetailBytes)
	}
}

func (b *bulk) fail(n int, reason error) {
	if n > 0 && b.report.Failed == 0 {
		b.report.Detail = errtext.Cut(host.Masked(reason), maxDetailBytes)
	}
	b.report.Failed += n
}

func (b *bulk) progress() {
	if b.opts.Progress != nil {
		b.opts.Progress(b.report)
	}
}

// logAction reports the start of a bulk action, and returns the function that reports its end. They
// go to the audit trail, or to the log for a call from Go, which has no caller to record.
func logAction(ctx context.Context, settings *host.Settings, action string, limit int, selection slog.Attr) func(tracking.ActionReport, error) {
	change := audit.From(ctx)
	if change != nil {
		change.Start()
		return func(r tracking.ActionReport, err error) {
			change.Report(r.Done, r.Skipped, r.Failed, err)
			if r.Incomplete {
				change.AtLeast()
			}
		}
	}
	log, begin := settings.Logger().With("action", action, selection, "limit", limit), time.Now()
	log.Info("bulk_action.started")
	return func(r tracking.ActionReport, err error) {
		log := log.With("done", r.Done, "skipped", r.Skipped, "failed", r.Failed, "durationMs", time.Since(begin).Milliseconds())
		if r.Incomplete {
			log = log.With("atLeast", true)
		}
		if err != nil {
			log.Warn("bulk_action.stopped", "error", host.Masked(err))
		} else {
			log.Info("bulk_action.finished")
		}
	}
}

// selectionAttr describes a selection in a bounded size.
func selectionAttr(s tracking.Selection) slog.Attr {
	const loggedIDs, textBytes = 20, 200
	var priority string
	if s.Priority != nil {
		priority = s.Priority.String()
	}
	attrs := []any{slog.Bool("all", s.All)}
	for _, field := range [][2]string{
		{"process", s.Process}, {"type", s.Type}, {"state", string(s.State)}, {"priority", priority}, {"text", s.Text}, {"cause", s.Cause},
		{"where", s.Where}, {"typePattern", s.TypePattern},
	} {
		if field[1] != "" {
			attrs = append(attrs, field[0], errtext.Cut(audit.Recorded(field[0], field[1]), textBytes))
		}
	}
	if !s.Since.IsZero() {
		attrs = append(attrs, "since", s.Since.UTC().Format(time.RFC3339))
	}
	if !s.Until.IsZero() {
		attrs = append(attrs, "until", s.Until.UTC().Format(time.RFC3339))
	}
	if s.IDs != nil {
		ids := slices.Clone(s.IDs[:min(len(s.IDs), loggedIDs)])
		for i := range ids {
			ids[i] = errtext.Cut(ids[i], textBytes)
		}
		attrs = append(attrs, "idCount", len(s.IDs), "ids", ids)
	}
	return slog.Group("filter", attrs...)
}
