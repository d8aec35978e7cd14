package tracking

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// LostShownFor is how long a job that was discarded as lost is a problem.
	LostShownFor = 15 * time.Minute
	// suspectShownFor outlasts the time between two surveys.
	suspectShownFor = 3 * time.Minute
	// maxShown bounds the jobs that a report names.
	maxShown = 10
	// maxPageBytes bounds the payloads that are read with one page of records.
	maxPageBytes = 4 << 20
)

// readyRecords hands the records that stay ready to the reconciler, and ends those whose jobs are gone.
type readyRecords struct {
	feature *Feature
	tracker *track.Tracker
}

func (r readyRecords) participant() reconcile.Participant {
	return reconcile.Participant{Processes: r.processes, Overdue: r.overdue, Act: r.act}
}

func (r readyRecords) processes(ctx context.Context) (names []string) {
	hasOld := func(process string) bool {
		page, _ := r.tracker.Queries.List(ctx, tracking.Query{Process: process, State: tracking.StateInactive, Ascending: true, Limit: 1})
		return len(page.Jobs) > 0 && time.Since(page.Jobs[0].CreatedAt).Abs() > reconcile.Interval
	}
	// One call answers for all processes of a host that keeps up.
	if !hasOld("") {
		return nil
	}
	for _, running := range r.feature.Runner.Host().Manager().Status() {
		if hasOld(running.Name) {
			names = append(names, running.Name)
		}
	}
	return names
}

func (r readyRecords) overdue(ctx context.Context, process string, before time.Time, limit int) (jobs []reconcile.Job) {
	query := tracking.Query{Process: process, State: tracking.StateInactive, Ascending: true, MaxBytes: maxPageBytes}
	for limit > 0 {
		query.Limit = min(limit, track.MaxPageSize)
		page, err := r.tracker.Queries.List(ctx, query)
		for _, record := range page.Jobs {
			job := jobOf(record)
			if job.Due.Before(before) {
				jobs = append(jobs, job)
			}
		}
		if err != nil || page.Next == "" {
			break
		}
		limit -= query.Limit
		query.Cursor = page.Next
	}
	return jobs
}

// jobOf keeps no payload in memory.
func jobOf(record tracking.Job) reconcile.Job {
	return reconcile.Job{
		ID:      record.ID,
		Address: new(address.Parse(record.Address)),
		Due:     slices.MaxFunc([]time.Time{record.UpdatedAt, record.RunAt}, time.Time.Compare),
		Value:   tracking.Job{ID: record.ID, Seq: record.Seq, Process: record.Process, UpdatedAt: record.UpdatedAt},
	}
}

func (r readyRecords) act(ctx context.Context, survey *reconcile.Survey, jobs []reconcile.Job) {
	var gone []tracking.Job
	var suspects []string
	for _, job := range jobs {
		if survey.Verdict(job) == reconcile.Gone {
			gone = append(gone, job.Value.(tracking.Job))
		} else if survey.IsSuspect(job) {
			suspects = append(suspects, job.ID)
		}
	}
	lost, _ := r.tracker.Retention.MarkLost(ctx, gone)
	if len(lost) > 0 {
		r.feature.Logger().Warn("tracking.jobs_lost", "process", survey.Process, "jobs", len(lost), "detail", "they have left their queue without a recorded outcome")
	}
	r.report(ctx, survey.Process, "gone", lost, LostShownFor)
	r.report(ctx, survey.Process, "unknown", suspects, suspectShownFor)
}

// Missing names some jobs of a process that the reconciler has not found.
type Missing struct {
	Process string   `json:"process"`
	IDs     []string `json:"ids"`
}

func missingTopic() state.Topic { return state.Topic{Kind: "missing", Name: "jobs"} }

func (r readyRecords) report(ctx context.Context, process, verdict string, ids []string, lifetime time.Duration) {
	store, _, err := r.feature.Stores.FleetStore()
	if err == nil && len(ids) > 0 {
		shown := Missing{Process: process, IDs: ids[:min(len(ids), maxShown)]}
		_ = store.WriteReport(ctx, missingTopic(), verdict+":"+process, lifetime, shown) // The store logs its errors.
	}
}

// ReadMissing returns the hosts' latest verdicts. Its error is that of host.Stores.FleetStore if they share none.
func (f *Feature) ReadMissing(ctx context.Context) ([]state.Report[Missing], error) {
	store, _, err := f.Stores.FleetStore()
	if err != nil {
		return nil, err
	}
	return state.ReadReports[Missing](ctx, store, missingTopic())
}
