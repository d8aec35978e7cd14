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
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/fleet"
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
	// reviewInterval is the time between two looks at a queue while a duplicate waits for a stand-in.
	reviewInterval = 5 * time.Second
)

// standIn is the owner of a key while its job waits to continue from a checkpoint, so that a duplicate
// does not start the work again. No job runs as this owner: the first that takes the lease from it wins.
func standIn(job *core.Job) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", job.Attempt, job.Checkpoint().Saves, job.ID))
	return hex.EncodeToString(sum[:])[:standInLength]
}

// standInClaims returns the claims under which a waiting job may hold its key.
func (k *keys) standInClaims(job *core.Job) []state.Claim {
	key := k.keyOf(job)
	owner := standIn(job)
	return []state.Claim{{Key: key, Owner: owner}, {Key: key, Owner: owner + lapsingSuffix}}
}

// standIns ends the leases of stand-ins whose jobs are gone. Once a queue has no backlog in which such a job could
// be, the job has state.LeaseTime left to take its key. The goroutine runs only while a duplicate waits.
type standIns struct {
	service *host.Service
	running context.Context
	stop    context.CancelFunc
	loops   sync.WaitGroup

	mu        sync.Mutex
	waits     map[standInWait]struct{}
	isLooping bool
}

// standInWait is a job that has found its key leased to a stand-in.
type standInWait struct {
	process string
	lease   state.Claim
	// hasProgress means that the job has a checkpoint too. It may be the stand-in's own job, which a crash has
	// brought back with an earlier checkpoint, so a backlog is no reason to wait.
	hasProgress bool
}

func newStandIns(service *host.Service) *standIns {
	s := &standIns{service: service, waits: map[standInWait]struct{}{}}
	s.running, s.stop = context.WithCancel(context.Background())
	return s
}

func (s *standIns) close(context.Context) error {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.loops.Wait()
	return nil
}

// noteWait has the lease for which a job waits reviewed, if it is that of a stand-in.
func (s *standIns) noteWait(process string, job *core.Job, lease state.Claim) {
	if len(lease.Owner) != standInLength {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits[standInWait{process: process, lease: lease, hasProgress: job.Checkpoint().Saves > 0}] = struct{}{}
	if !s.isLooping && s.running.Err() == nil {
		s.isLooping = true
		s.loops.Go(s.loop)
	}
}

func (s *standIns) loop() {
	for {
		waits := s.takeWaits()
		if len(waits) == 0 {
			return
		}
		s.review(waits)
		if !wait.Sleep(s.running, reviewInterval) {
			return
		}
	}
}

func (s *standIns) takeWaits() []standInWait {
	s.mu.Lock()
	defer s.mu.Unlock()
	waits := slices.Collect(maps.Keys(s.waits))
	clear(s.waits)
	s.isLooping = len(waits) > 0
	return waits
}

// review cuts leases short. After an error the jobs still wait, so they are noted again.
func (s *standIns) review(waits []standInWait) {
	ctx, cancel := context.WithTimeout(s.running, 2*reviewInterval)
	defer cancel()
	backlogs := map[string]bool{}
	var lapsing []state.Claim
	for _, w := range waits {
		_, isKnown := backlogs[w.process]
		if !isKnown {
			backlogs[w.process] = s.mayHaveBacklog(ctx, w.process)
		}
		if w.hasProgress || !backlogs[w.process] {
			lapsing = append(lapsing, state.Claim{Key: w.lease.Key, From: w.lease.Owner, Owner: w.lease.Owner + lapsingSuffix})
		}
	}
	store, err := s.service.State()
	if err == nil {
		_ = store.Transfer(ctx, state.LeaseTime, lapsing...)
	}
}

// mayHaveBacklog reports whether a queue may have ready jobs that no worker has fetched.
func (s *standIns) mayHaveBacklog(ctx context.Context, name string) bool {
	stats, err := s.service.Inspect(ctx, name)
	if err != nil {
		return !errors.Is(err, host.ErrNoCounts)
	}
	process := s.service.Config().Process(name)
	if stats.Ready == nil || process == nil {
		return false
	}
	unfetched := *stats.Ready
	if process.Traits.ReadyIncludesInFlight && stats.InFlight == nil {
		workers, _ := fleet.ReadWorkers(ctx, s.service)
		for _, worker := range workers {
			if worker.Process == name {
				unfetched -= int64(worker.Held)
			}
		}
	}
	return unfetched > 0
}

func (s *standIns) hooks() host.JobHooks {
	moved := func(ctx context.Context, from, _ string, all []core.Outgoing) error {
		jobs := make([]*core.Job, len(all))
		for i, out := range all {
			jobs[i] = out.Job
		}
		return s.free(ctx, from, jobs)
	}
	return host.JobHooks{Removed: s.free, Moved: moved}
}

// free ends the leases of jobs that an operator takes from their queue.
func (s *standIns) free(ctx context.Context, name string, jobs []*core.Job) error {
	process, err := s.service.Process(name)
	if err != nil || process.IdempotencyTTL == 0 {
		return err
	}
	k := keys{process: name}
	var claims []state.Claim
	for _, job := range jobs {
		if job.Checkpoint().Saves > 0 {
			claims = append(claims, k.standInClaims(job)...)
		}
	}
	// A command cannot reach a store in the memory of a host.
	store, err := s.service.State()
	if len(claims) == 0 || errors.Is(err, host.ErrEmbedded) {
		return nil
	}
	if err != nil {
		return err
	}
	return store.Finish(ctx, claims...)
}
