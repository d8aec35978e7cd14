// Package reconcile says whether an overdue job is present, gone or unknown. Features that hold something for a job
// ask it, and have no detector of their own.
//
// One host at a time surveys a process:
//
//	look at every address ─► features list their overdue jobs ─► wait ─► look again ─► features act
//
// A look searches a short queue on Redis or PostgreSQL. Of any other queue it can tell only that it is idle.
// A job is gone if neither look has left a place where it could be.
package reconcile

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// Interval is the time between the two looks of a survey. It exceeds that between heartbeats.
	Interval = 4 * time.Second
	// pollInterval applies while no feature has an overdue job.
	pollInterval = 10 * time.Second
	// surveyTimeout is also how long the turn of a crashed host lasts.
	surveyTimeout = 30 * time.Second
	// maxLooks bounds the looks at once. RabbitMQ and Kafka open a connection for each.
	maxLooks = 4
)

// Asker is a feature's side of the reconciler. Its functions may run concurrently for different processes. They drop
// their errors, because the next survey repeats the work.
type Asker struct {
	// Processes returns those that may have an overdue job. It is called every few seconds.
	Processes func(ctx context.Context) []string
	// Overdue returns about limit of the oldest jobs that were due before a time. If it is nil, Act gets every survey.
	Overdue func(ctx context.Context, process string, before time.Time, limit int) []Job
	// Act gets those of the jobs that the first look has not found.
	Act func(ctx context.Context, survey *Survey, jobs []Job)
	// IsLocal means that only this program knows the jobs, so the survey of another host does not cover them.
	IsLocal bool
}

// Reconciler runs the surveys of one program. A nil Reconciler does nothing.
type Reconciler struct {
	service *host.Service
	askers  []Asker // read-only after host.Open
	starts  starts
	woken   chan struct{} // capacity 1
	looking chan struct{} // a semaphore
	// inProgress is the set of turns that this program is taking, or resting from.
	inProgress sync.Map

	// A child process has no background work of its own, so Wake starts the loop there.
	childLoop sync.Once
	stopChild func()
}

// Feature must precede the features that ask.
func Feature(s *host.Service) (host.Attachment, error) {
	r := &Reconciler{service: s, woken: make(chan struct{}, 1), looking: make(chan struct{}, maxLooks), stopChild: func() {}}
	return host.Attachment{
		Name: "reconcile", Value: r, Run: r.run, Close: r.close, Changes: r.answerChange,
		Extend: func(p *config.Process) core.Extension { return core.Extension{Listener: r.starts.listener(p.Name)} },
	}, nil
}

// Join adds an asker while its feature is being attached.
func Join(s *host.Service, asker Asker) *Reconciler {
	r, isAttached := host.Lookup[*Reconciler](s)
	if isAttached && (asker.IsLocal || s.Role() == host.RoleHost) {
		r.askers = append(r.askers, asker)
	}
	return r
}

// Wake tells an idle reconciler that an asker has a process.
func (r *Reconciler) Wake() {
	if r == nil {
		return
	}
	notify.Wake(r.woken)
	if r.service.Role() == host.RoleChild {
		r.childLoop.Do(r.startInChild)
	}
}

func (r *Reconciler) startInChild() {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() { _ = r.run(ctx) }) // It never fails.
	r.stopChild = func() {
		cancel()
		loop.Wait()
	}
}

func (r *Reconciler) close(context.Context) error {
	r.childLoop.Do(func() {})
	r.stopChild()
	return nil
}

func (r *Reconciler) run(ctx context.Context) error {
	var surveys sync.WaitGroup
	defer surveys.Wait()
	var restUntil time.Time
	r.service.Poll(ctx, pollInterval, r.woken, func() time.Duration {
		if rest := time.Until(restUntil); rest > 0 { // Wake is only for an idle reconciler.
			return rest
		}
		asked := r.collect(ctx)
		for t, askers := range asked {
			_, isTaken := r.inProgress.LoadOrStore(t, true)
			if isTaken {
				continue
			}
			surveys.Go(func() {
				defer r.inProgress.Delete(t)
				wait.Sleep(ctx, r.takeTurn(ctx, t, askers))
			})
		}
		if len(asked) == 0 {
			return pollInterval
		}
		restUntil = time.Now().Add(pollInterval / 2)
		return pollInterval / 2
	})
	return nil
}

// turn is what one host at a time may survey.
type turn struct {
	process string
	isLocal bool
}

func (r *Reconciler) collect(ctx context.Context) map[turn][]Asker {
	asked := map[turn][]Asker{}
	for _, asker := range r.askers {
		limited, cancel := context.WithTimeout(ctx, Interval)
		for _, process := range asker.Processes(limited) {
			t := turn{process: process, isLocal: asker.IsLocal}
			asked[t] = append(asked[t], asker)
		}
		cancel()
	}
	return asked
}

// takeTurn surveys a process unless another host does, and returns how long this host leaves it alone.
func (r *Reconciler) takeTurn(ctx context.Context, t turn, askers []Asker) time.Duration {
	process := r.service.Config().Process(t.process)
	lease := state.Claim{Key: state.Key("reconcile", t.process, strconv.FormatBool(t.isLocal)), Owner: state.NewOwner()}
	if process == nil || !r.hold(ctx, lease, surveyTimeout) {
		return 0
	}
	limited, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	rest, err := r.survey(limited, process, askers)
	// A host that stops, or alone cannot reach the broker, leaves the next turn to the others.
	releasing, cancelRelease := context.WithTimeout(context.WithoutCancel(ctx), 250*time.Millisecond)
	defer cancelRelease()
	r.hold(releasing, lease, max(rest, time.Millisecond))
	if err != nil {
		return pollInterval
	}
	return rest
}

// hold takes or renews a lease. Hosts that cannot have one work side by side.
func (r *Reconciler) hold(ctx context.Context, lease state.Claim, duration time.Duration) bool {
	if r.service.StateConfig().State == nil {
		return true
	}
	store, err := r.service.State()
	if err != nil {
		return false
	}
	statuses, err := store.Quiet().Acquire(ctx, duration, lease)
	if err != nil {
		return state.IsDenied(err)
	}
	return statuses[0].Acquired
}
