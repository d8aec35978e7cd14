package schedule

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/tracking"
)

func (f *Feature) answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Erase {
		return host.Answer{} // A schedule does not follow the jobs that it has published.
	}
	return host.Answer{Prepare: f.eraseJobErrors, Search: f.Erase}
}

// Erase deletes the run-time schedules that meet the filter. It goes on after a schedule of the config, and returns an
// error for it.
func (f *Feature) Erase(ctx context.Context, e *host.Erasure) (refusals error) {
	for q := (schedule.Query{Where: e.Where}); ; {
		page, err := listWhere(ctx, f, q)
		if err != nil {
			return err
		}
		for _, status := range page.Schedules {
			if status.Source == schedule.SourceConfig {
				refusals = errors.Join(refusals, host.Errorf(tracking.ErrWrongState, "schedule %q is defined in the config: delete it there", status.Name))
				continue
			}
			if !e.DryRun {
				err = f.Delete(ctx, status.Name)
			}
			if err != nil && !errors.Is(err, schedule.ErrUnknown) {
				return err
			}
			e.Report.Schedules++
		}
		if page.Next == "" {
			return refusals
		}
		q.Cursor = page.Next
	}
}

func (f *Feature) eraseJobErrors(ctx context.Context, change *host.Change) error {
	for _, job := range change.Jobs {
		name := job.Old.Meta.String("schedule")
		if name == "" || job.Failure == "" {
			continue
		}
		err := eraseJobError(ctx, f, name, job.Failure)
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseJobError replaces the error of a schedule's latest dead job, if it is that of a job which is being
// removed. The schedule still counts as failing.
func eraseJobError(ctx context.Context, f *Feature, name, errText string) error {
	c, err := openCatalog(f)
	if noCatalog(err) {
		return nil
	}
	if err != nil {
		return err
	}
	status, err := withFailures(ctx, f, schedule.Status{Name: name})
	if err != nil || status.LastJobError != errtext.Cut(mask.URL(errText), maxFailureBytes) {
		return err
	}
	notes := []failure{{name: listedName(f, name), cause: "the job has been removed"}}
	if notes[0].name != name {
		notes = append(notes, failure{name: name})
	}
	return c.failures.noteFailures(ctx, deadJobs, notes)
}
