package idempotency

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// standInLease outlasts the backlog behind which a job that has yielded waits.
	standInLease = 24 * time.Hour
	// standInLength tells a stand-in from the owners of state.NewOwner, which are shorter.
	standInLength = 16
	// lapsingSuffix marks a stand-in whose lease has been cut short, so that no other host starts that time again.
	lapsingSuffix = "-lapsing"
)

// standIn is the owner of a key while its job waits to continue from a checkpoint, so that a duplicate
// does not start the work again. No job runs as this owner: the first that takes the lease from it wins.
func standIn(job *core.Job) string {
	return standInOf(reconcile.Message{ID: job.ID, Attempt: job.Attempt, Saves: job.Checkpoint().Saves})
}

func standInOf(m reconcile.Message) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", m.Attempt, m.Saves, m.ID))
	return hex.EncodeToString(sum[:])[:standInLength]
}

// standInClaims returns the claims under which a waiting job may hold its key.
func (k *keys) standInClaims(job *core.Job) (claims []state.Claim) {
	owner := standIn(job)
	for _, key := range []string{k.keyOf(job), k.formerKeyOf(job)} {
		claims = append(claims, state.Claim{Key: key, Owner: owner}, state.Claim{Key: key, Owner: owner + lapsingSuffix})
	}
	return claims
}

// standIns ends the leases of stand-ins whose jobs are gone. It asks the reconciler only while a duplicate waits.
type standIns struct {
	feature    *Feature
	reconciler *reconcile.Reconciler

	mu sync.Mutex
	// waits has the time at which a duplicate last asked for each lease.
	waits map[standInWait]time.Time
}

// standInWait is a key that a job has found leased to a stand-in.
type standInWait struct {
	process string
	lease   state.Claim
}

func newStandIns(f *Feature) *standIns {
	s := &standIns{feature: f, waits: map[standInWait]time.Time{}}
	s.reconciler = f.Reconciler.Join(reconcile.Participant{Processes: s.processes, Overdue: s.awaited, Act: s.act, IsLocal: true})
	return s
}

// noteWait has the lease for which a job waits reviewed, if it is that of a stand-in.
func (s *standIns) noteWait(ctx context.Context, process string, job *core.Job, lease state.Claim) {
	if len(lease.Owner) != standInLength {
		return
	}
	// A job with a checkpoint may be the stand-in's own, which a crash has brought back with an earlier one.
	if job.Checkpoint().Saves > 0 {
		s.cutShort(ctx, lease)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits[standInWait{process: process, lease: lease}] = time.Now()
	s.reconciler.Wake()
}

func (s *standIns) processes(context.Context) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.waits, func(_ standInWait, asked time.Time) bool { return time.Since(asked) > state.LeaseTime })
	for w := range s.waits {
		if !slices.Contains(names, w.process) {
			names = append(names, w.process)
		}
	}
	return names
}

func (s *standIns) awaited(_ context.Context, process string, _ time.Time, _ int) (jobs []reconcile.Job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.waits {
		if w.process == process {
			isOwner := func(m reconcile.Message) bool { return m.Saves > 0 && standInOf(m) == w.lease.Owner }
			jobs = append(jobs, reconcile.Job{Matches: isOwner, Value: w.lease})
		}
	}
	return jobs
}

// act also repairs without a verdict, because the waiting duplicate keeps its queue from being idle. That is safe
// without a backlog: a job that is present then takes its key in time.
func (s *standIns) act(ctx context.Context, survey *reconcile.Survey, jobs []reconcile.Job) {
	for _, job := range jobs {
		verdict := survey.Verdict(job)
		wouldHaveArrived := verdict == reconcile.Unknown && survey.HadNoBacklog()
		if verdict == reconcile.Gone || wouldHaveArrived {
			s.cutShort(ctx, job.Value.(state.Claim))
		}
	}
}

// cutShort leaves the job of a stand-in state.LeaseTime to take its key. After an error, the duplicate asks again.
func (s *standIns) cutShort(ctx context.Context, lease state.Claim) {
	store, err := s.feature.Stores.State()
	if err == nil {
		_ = store.Transfer(ctx, state.LeaseTime, state.Claim{Key: lease.Key, From: lease.Owner, Owner: lease.Owner + lapsingSuffix})
	}
}

// free ends the leases of jobs that an operator takes from their queue.
func (s *standIns) free(ctx context.Context, name string, jobs []*core.Job) error {
	process, err := s.feature.Process(name)
	if err != nil || s.feature.StateConfig().State == nil {
		return err
	}
	k := keysOf(process)
	var claims []state.Claim
	for _, job := range jobs {
		if job.Checkpoint().Saves > 0 && k.counts(job) {
			claims = append(claims, k.standInClaims(job)...)
		}
	}
	// A command cannot reach a store in the memory of a host.
	store, err := s.feature.Stores.State()
	if len(claims) == 0 || errors.Is(err, host.ErrEmbedded) {
		return nil
	}
	if err != nil {
		return err
	}
	return store.Finish(ctx, claims...)
}
