package manage

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

// Erase deletes everything that meets the conditions in where: schedules, outbox rows, workflows, records, messages and
// dead letters. It goes on after a server has failed, and returns the errors at its end. It is safe to repeat.
func Erase(ctx context.Context, deps *Deps, where string, dryRun bool) (host.ErasureReport, error) {
	e := newErasure(deps)
	err := e.setFilter(where, dryRun)
	if err != nil {
		return e.Report, err
	}
	finished := func(tracking.ActionReport, error) {}
	if !dryRun {
		finished = logAction(ctx, deps.Settings, "erase", 0, selectionAttr(tracking.Selection{Where: where}))
	}
	// The features go first, because they would publish further jobs.
	featuresErr := deps.Features.Search(ctx, e.Erasure)
	err = errors.Join(featuresErr, e.eraseJobs(ctx))
	if deps.Config().Path == "" {
		e.NoteUnsearched("any queue that this program does not declare, and that has no record")
	}
	e.noteBrokers(ctx)
	r := e.Report
	finished(tracking.ActionReport{Done: r.Jobs + r.Workflows + r.Schedules + r.OutboxRows}, err)
	return r, err
}

// EraseWith runs one feature's part of an erasure. where may be empty.
func EraseWith(ctx context.Context, deps *Deps, where string, dryRun bool, part func(*host.Erasure) error) (_ host.ErasureReport, err error) {
	e := newErasure(deps)
	e.DryRun = dryRun
	if where != "" {
		err = e.setFilter(where, dryRun)
	}
	if err == nil {
		err = part(e.Erasure)
	}
	e.noteBrokers(ctx)
	return e.Report, err
}

func (e *erasure) setFilter(where string, dryRun bool) error {
	conditions, err := jobmatch.ParseWhere(where)
	if err != nil {
		return host.Errorf(tracking.ErrInvalid, "where: %w", err)
	}
	e.Where = where
	e.Conditions = conditions
	e.DryRun = dryRun
	return nil
}

func (e *erasure) eraseJobs(ctx context.Context) (failures error) {
	jobs, untracked := JobsOf(e.deps)
	if untracked == nil {
		// With a record, the job of a library is removed from that library too.
		failures = jobs.recordUnseen(ctx, "")
	} else {
		jobs = &Jobs{deps: e.deps}
		if e.deps.Config().Tracking != nil {
			failures = untracked
		}
	}
	b := &bulk{Jobs: jobs, action: ActionRemove, opts: tracking.ActionOptions{DryRun: e.DryRun}, erasure: e}
	search := newContentSearch(b, tracking.Selection{Where: e.Where})
	search.needsAccess = true
	failures = errors.Join(failures, search.run(ctx))
	e.Report.Jobs = b.report.Done
	left := b.report.Failed + b.report.Skipped
	if left > 0 {
		failures = errors.Join(failures, host.Errorf(tracking.ErrWrongState, "%d of the jobs may stay; first cause: %s", left, b.report.Detail))
	}
	return failures
}
