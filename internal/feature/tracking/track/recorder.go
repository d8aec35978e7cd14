package track

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/tracking"
)

// Recorder observes publishes and runs through the hooks of its Extension, and buffers what it sees as updates. It also
// passes the markers in the store on to the jobs that this OS process holds, which is how they get cancelled.
type Recorder struct {
	store      entryStore
	options    tracking.Options
	rules      *jobrecord.Rules
	host       jobrecord.Host
	health     *health
	space      *space
	buffer     *buffer
	background *background
	worker     string // host:pid

	clock atomic.Int64
	// publishing counts the publishes in progress.
	publishing atomic.Int64
	tables     tableCheck

	// mu is the buffer's lock, because runs amend their buffered updates. It guards the fields below and those of each run.
	mu     *sync.Mutex
	runs   map[*core.Job]*run // the jobs that this OS process holds
	hosted map[string]bool    // the processes that it runs
}

// site is a process, and the place of its jobs.
type site struct {
	process string
	place   jobrecord.Place
}

func (rec *Recorder) siteOf(process string) site {
	return site{process: process, place: rec.host.Locate(process)}
}

// Extension returns the hooks that track the jobs of a process, for its engines and publishers.
func (rec *Recorder) Extension(process string) core.Extension {
	return rec.ExtensionAt(process, rec.host.Locate(process))
}

// ExtensionAt is Extension for an engine or a publisher that keeps its place while a reload changes the config.
func (rec *Recorder) ExtensionAt(process string, place jobrecord.Place) core.Extension {
	h := &hooks{recorder: rec, site: site{process: process, place: place}, required: rec.options.OnOutage != tracking.OutageRun}
	stage := &core.Stage{Admit: h.admit, Begin: h.begin, Recheck: h.recheck, Complete: h.complete, Cancelled: h.cancelled, Resumed: h.resumed}
	if h.required {
		stage.Confirm = h.confirmOutcomes
	}
	return core.Extension{
		Stage:      stage,
		Middleware: rec.trackHandler,
		Publish:    h.publish,
		Listener:   rec.listen,
	}
}

// hooks track one process.
type hooks struct {
	recorder *Recorder
	site
	required bool // jobs wait for the store without limit

	finishesInTx atomic.Bool // a handler has called jobrun.FinishInTx
	takesJobs    atomic.Bool // the latest publish to the store's Redis has succeeded
}

// subjectOf describes a job, leaving out a payload or meta that must not be stored.
func (rec *Recorder) subjectOf(at site, job *core.Job) jobrecord.Subject {
	s := jobrecord.Subject{Job: job, Process: at.process, Place: at.place, Step: job.Attempt + job.Meta.Deferred()}
	s.Identity, s.Repeatable = jobrecord.IdentityOf(job)
	s.IsEvent = job.Origin() != nil && job.Meta.Get("cloudevents") != nil
	s.Publisher = job.Meta.String(jobmeta.PublishedBy)
	metaFits := len(job.Meta.JSON()) <= rec.options.MaxValueSize
	s.HasPayload = metaFits && !rec.options.OmitPayloads && max(len(job.Payload), originSize(job)) <= rec.options.MaxValueSize
	if s.HasPayload {
		return s
	}
	refined := s.RefinedRevision()
	s.Job = &core.Job{V: job.V, ID: job.ID, Type: job.Type, Attempt: job.Attempt, MaxAttempts: job.MaxAttempts, CreatedAt: job.CreatedAt}
	if refined != s.Revision {
		s.Job.SetCreated(time.UnixMicro(refined))
	}
	s.MetaOmitted = !metaFits
	if metaFits {
		s.Job.Meta = job.Meta
		// This gives the job its own copy of the meta. The original would keep the whole body in memory.
		jobrecord.SetRevision(s.Job, s.Revision)
	}
	return s
}

// originSize returns the bytes of the original message that is stored with a job's payload.
func originSize(job *core.Job) int {
	origin := job.Origin()
	if origin == nil {
		return 0
	}
	size := len(origin.Body) + len(origin.Key)
	for _, header := range origin.Headers {
		size += len(header.Name) + len(header.Value)
	}
	return size
}

// Flush returns once everything that the recorder has observed so far is stored.
func (rec *Recorder) Flush(ctx context.Context) error {
	rec.background.wakeIfHeld()
	return rec.buffer.flush(ctx)
}

// FlushOutcomes is Flush for a worker that is about to exit. It waits through an outage until ctx ends, but only for
// the outcomes of finished jobs, which no other worker will report.
func (rec *Recorder) FlushOutcomes(ctx context.Context) error {
	rec.mu.Lock()
	hasOutcome := slices.ContainsFunc(rec.buffer.updates, func(u *update) bool {
		next, _ := jobrecord.Transition(u.Attempt.Outcome)
		return next.Finished()
	})
	rec.mu.Unlock()
	if !hasOutcome || rec.options.OnOutage != tracking.OutageRun { // Otherwise their jobs have been requeued.
		return nil
	}
	rec.options.Logger.Warn("tracking.awaited", "detail", "the shutdown waits for the tracking store, to record finished jobs")
	return storehealth.Retry(ctx, func() error { return rec.Flush(ctx) }, nil)
}

// flushAtExit tries longer in a worker. The record of a publish is also written by its job's worker.
func (rec *Recorder) flushAtExit(ctx context.Context) error {
	if len(rec.hostedProcesses()) == 0 {
		return rec.Flush(ctx)
	}
	return storehealth.RetryAtExit(ctx, func() error { return rec.Flush(ctx) })
}

// hostedProcesses returns the processes whose jobs this OS process has run, in random order.
func (rec *Recorder) hostedProcesses() []string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return slices.Collect(maps.Keys(rec.hosted))
}

// uniqueNow returns the time in whole microseconds, later at every call. It identifies
// revisions and runs even where the clock is coarse.
func (rec *Recorder) uniqueNow() time.Time {
	now := time.Now().UnixMicro()
	for {
		last := rec.clock.Load()
		next := max(now, last+1)
		if rec.clock.CompareAndSwap(last, next) {
			return time.UnixMicro(next)
		}
	}
}

// undelivered is subjectOf for a message that no worker holds.
func (rec *Recorder) undelivered(process string, job *core.Job) jobrecord.Subject {
	s := rec.subjectOf(rec.siteOf(process), job)
	s.RunID = rec.uniqueNow().UnixMicro()
	return s
}
