// Package reconcile says whether an overdue job is present, gone or unknown. A feature that keeps state for a job,
// such as a unique key, joins as a Participant and needs no detector of its own.
//
// A survey is one check of a process. Only one host at a time runs it:
//
//	scan every address ─► participants list their overdue jobs ─► wait ─► scan again ─► participants act
//
// A scan reads the messages of a short queue on Redis or PostgreSQL. For any other queue it has only counts, which can
// prove that the queue is idle. A job is gone if both scans would have found it, and neither did.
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
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// Interval is the time between the two scans of a survey. It is longer than the time between two heartbeats.
	Interval = 4 * time.Second
	// pollInterval applies while no feature has an overdue job.
	pollInterval = 10 * time.Second
	// surveyTimeout limits a survey. It is also how long the lease of a crashed host lasts.
	surveyTimeout = 30 * time.Second
	// maxScans limits the concurrent scans. RabbitMQ and Kafka open a connection for each.
	maxScans = 4
)

// Participant holds the callbacks of a feature that uses the reconciler. They may run concurrently for different
// processes. They drop their errors, because the next survey repeats the work.
type Participant struct {
	// Processes returns the processes that may have an overdue job. It is called every few seconds.
	Processes func(ctx context.Context) []string
	// Overdue returns about limit of the oldest jobs that were due before a time. If it is nil, Act is called after every survey.
	Overdue func(ctx context.Context, process string, before time.Time, limit int) []Job
	// Act receives the overdue jobs that the first scan has not found.
	Act func(ctx context.Context, survey *Survey, jobs []Job)
	// IsLocal means that only this program knows the jobs, so the survey of another host does not cover them.
	IsLocal bool
}

// Reconciler runs the surveys of one program. A nil Reconciler does nothing.
type Reconciler struct {
	Deps
	participants []Participant // read-only after host.Open
	starts       starts
	woken        chan struct{} // capacity 1
	scanSlots    chan struct{} // a semaphore
	// inProgress is the set of targets that this program is surveying, or whose cooldown it is waiting for.
	inProgress sync.Map

	// A child process has no background work of its own, so Wake starts the loop there.
	childLoop sync.Once
	stopChild func()
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
	}
	Stores interface {
		HostsState(feature string) (*state.Store, error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		State() (*state.Store, error)
	}
	Queues interface {
		Address(*config.Process) address.Address
		AddressID(*config.Process) string
		InspectQueue(context.Context, *config.Process) (core.QueueStats, error)
		Recount(ctx context.Context, process string, stats *core.QueueStats) *int64
	}
	Addresses interface {
		Previous(context.Context, *config.Process) ([]addresses.Previous, error)
	}
	Fleet interface {
		ReadWorkers(context.Context) (workers []fleet.Worker, seesAll bool)
	}
}

// New returns a reconciler without participants.
func New(deps Deps) *Reconciler {
	return &Reconciler{Deps: deps, woken: make(chan struct{}, 1), scanSlots: make(chan struct{}, maxScans), stopChild: func() {}}
}

// Attachment runs the surveys.
func (r *Reconciler) Attachment() host.Attachment {
	return host.Attachment{
		Name: "reconcile", Run: r.run, Finish: r.close, Changes: r.answerChange,
		Extend: func(p *config.Process) core.Extension { return core.Extension{Listener: r.starts.listener(p.Name)} },
	}
}

// Join adds a participant while its feature is being attached.
func (r *Reconciler) Join(participant Participant) *Reconciler {
	if participant.IsLocal || r.Role() == host.RoleHost {
		r.participants = append(r.participants, participant)
	}
	return r
}

// Wake tells an idle reconciler that a participant has a process.
func (r *Reconciler) Wake() {
	notify.Wake(r.woken)
	if r.Role() == host.RoleChild {
		r.childLoop.Do(r.startInChild)
	}
}

func (r *Reconciler) startInChild() {
	r.stopChild = wait.Start(context.Background(), func(ctx context.Context) { _ = r.run(ctx) }) // It never fails.
}

func (r *Reconciler) close(context.Context) error {
	r.childLoop.Do(func() {})
	r.stopChild()
	return nil
}

func (r *Reconciler) run(ctx context.Context) error {
	var surveys sync.WaitGroup
	defer surveys.Wait()
	var nextPoll time.Time
	r.Stores.Poll(ctx, pollInterval, r.woken, func() time.Duration {
		if remaining := time.Until(nextPoll); remaining > 0 { // Wake is only for an idle reconciler.
			return remaining
		}
		targets := r.collect(ctx)
		for t, participants := range targets {
			_, isTaken := r.inProgress.LoadOrStore(t, true)
			if isTaken {
				continue
			}
			surveys.Go(func() {
				defer r.inProgress.Delete(t)
				cooldown := r.surveyUnderLease(ctx, t, participants)
				wait.Sleep(ctx, cooldown)
			})
		}
		if len(targets) == 0 {
			return pollInterval
		}
		nextPoll = time.Now().Add(pollInterval / 2)
		return pollInterval / 2
	})
	return nil
}

// target is the subject of a survey. Each target has its own lease.
type target struct {
	process string
	isLocal bool
}

// collect returns the targets that may have an overdue job, each with its participants.
func (r *Reconciler) collect(ctx context.Context) map[target][]Participant {
	targets := map[target][]Participant{}
	for _, participant := range r.participants {
		limited, cancel := context.WithTimeout(ctx, Interval)
		for _, process := range participant.Processes(limited) {
			t := target{process: process, isLocal: participant.IsLocal}
			targets[t] = append(targets[t], participant)
		}
		cancel()
	}
	return targets
}

// surveyUnderLease surveys a target unless another host has its lease. It returns how long this host waits before it
// tries again.
func (r *Reconciler) surveyUnderLease(ctx context.Context, t target, participants []Participant) time.Duration {
	process := r.Config().Process(t.process)
	lease := state.Claim{Key: state.Key("reconcile", t.process, strconv.FormatBool(t.isLocal)), Owner: state.NewOwner()}
	if process == nil || !r.holdLease(ctx, lease, surveyTimeout) {
		return 0
	}
	limited, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	cooldown, err := r.survey(limited, process, participants)
	// Keep the lease for the cooldown. After an error the cooldown is 0, so another host can take over from one that
	// is stopping or cannot reach the broker.
	releasing, cancelRelease := context.WithTimeout(context.WithoutCancel(ctx), 250*time.Millisecond)
	defer cancelRelease()
	r.holdLease(releasing, lease, max(cooldown, time.Millisecond))
	if err != nil {
		return pollInterval
	}
	return cooldown
}

// holdLease acquires or renews a lease, and reports whether this host may survey. Without a state store, every host may.
func (r *Reconciler) holdLease(ctx context.Context, lease state.Claim, duration time.Duration) bool {
	if r.StateConfig().State == nil {
		return true
	}
	store, err := r.Stores.State()
	if err != nil {
		return false
	}
	statuses, err := store.Quiet().Acquire(ctx, duration, lease)
	return err == nil && statuses[0].Acquired
}
