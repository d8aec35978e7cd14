// Package idempotency discards a job whose key has succeeded, and makes one wait whose key is
// running. Admission takes a lease on the key, and completion marks it done or frees it.
package idempotency

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// retryDelay is how often a job checks a key that another job holds.
const retryDelay = 100 * time.Millisecond

// DoneClaim returns the claim that marks a job's key done. It reports false if the job has no key that counts.
func DoneClaim(p *config.Process, job *core.Job) (_ state.Claim, counts bool) {
	k := keysOf(p)
	if !k.counts(job) {
		return state.Claim{}, false
	}
	return state.Claim{Key: k.keyOf(job), JobID: job.ID, TTL: k.ttl}, true
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		State() (*state.Store, error)
		WithState(func(*state.Store) core.Extension) core.Extension
	}
	Reconciler interface {
		Join(reconcile.Participant) *reconcile.Reconciler
	}
}

// Feature lets only one job of a key succeed.
type Feature struct {
	Deps
	isDelegated func(*core.Job) bool // see Delegate
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	return &Feature{Deps: deps, isDelegated: func(*core.Job) bool { return false }}
}

// Delegate makes another feature mark the keys of some successful jobs done, so that it can store a note with them.
// That feature finishes a job's DoneClaim in its Commit, and when an abandoned handler succeeds.
func (f *Feature) Delegate(jobs func(*core.Job) bool) { f.isDelegated = jobs }

// Attachment implements meta.idempotencyKey, and the idempotency section of a process.
func (f *Feature) Attachment() host.Attachment {
	standIns := newStandIns(f)
	return host.Attachment{Name: "idempotency", Changes: standIns.answerChange, Extend: func(p *config.Process) core.Extension {
		if f.StateConfig().State == nil || f.Role() == host.RoleClient {
			return core.Extension{}
		}
		k := keysOf(p)
		k.standIns = standIns
		k.feature = f
		k.warnings = warn.New(f.Logger().With("process", p.Name))
		if _, err := f.Stores.State(); errors.Is(err, host.ErrEmbedded) && !k.countsIDs {
			return core.Extension{Listener: k.warnOfIgnoredKey}
		}
		extension := f.Stores.WithState(k.extension)
		if !k.countsIDs {
			keepToOwnKeys(extension.Stage)
		}
		return extension
	}}
}

// Forget frees the keys that jobs of a process have marked done, so that those jobs can run again.
func (f *Feature) Forget(ctx context.Context, process *config.Process, jobs []*core.Job) error {
	k := keysOf(process)
	var claims []state.Claim
	for _, job := range jobs {
		if k.counts(job) {
			claims = append(claims, k.claim(job), state.Claim{Key: k.formerKeyOf(job), JobID: job.ID})
		}
	}
	if len(claims) == 0 {
		return nil
	}
	store, err := f.Stores.State()
	if err != nil {
		return err
	}
	return store.Leases.Forget(ctx, claims...)
}

// keys are the idempotency keys of one process. A ticket's value is the *state.Claim that it holds.
type keys struct {
	store   *state.Store
	process string
	ttl     time.Duration
	// countsIDs makes its id the key of a job that has none of its own.
	countsIDs bool
	ordering  core.Ordering
	orderBy   string
	standIns  *standIns
	feature   *Feature
	warnings  *warn.Log
}

func keysOf(p *config.Process) *keys {
	return &keys{
		process: p.Name, ttl: cmp.Or(p.IdempotencyTTL, config.DefaultIdempotencyTTL), countsIDs: p.IdempotencyTTL > 0,
		ordering: p.Ordering, orderBy: p.OrderBy,
	}
}

func (k *keys) extension(store *state.Store) core.Extension {
	k.store = store
	stage := &core.Stage{Admit: k.admit, Release: k.release, Commit: k.freeStandIns, Complete: k.complete, Confirm: store.Leases.Confirm, WorkKey: k.keyOf}
	return core.Extension{Stage: stage, Listener: k.listen}
}

func (k *keys) counts(job *core.Job) bool { return k.countsIDs || hasOwnKey(job) }

func (k *keys) keyOf(job *core.Job) string {
	return state.Key("idempotency", k.process, duplicate.Typed(job, cmp.Or(job.Meta.Text("idempotencyKey"), job.ID)))
}

func (k *keys) claim(job *core.Job) state.Claim {
	return state.Claim{Key: k.keyOf(job), Owner: state.NewOwner(), JobID: job.ID}
}

func (k *keys) admit(ctx context.Context, tickets []*core.Ticket) error {
	if len(tickets) == 0 {
		return k.store.Probe(ctx)
	}
	// A call that hangs would delay the jobs without a key.
	if !k.countsIDs && !k.store.Up(ctx) {
		return core.ErrUnavailable
	}
	claims := make([]state.Claim, len(tickets))
	var resumed []state.Claim
	for i, ticket := range tickets {
		claims[i] = k.claim(ticket.Job())
		claims[i].Former = k.formerKeyOf(ticket.Job())
		if ticket.Job().Checkpoint().Saves > 0 {
			for _, held := range k.standInClaims(ticket.Job()) {
				resumed = append(resumed, state.Claim{Key: held.Key, Owner: claims[i].Owner, From: held.Owner})
			}
		}
	}
	statuses, err := k.store.Leases.HoldWith(ctx, claims, func() ([]state.Status, error) {
		err := k.store.Transfer(ctx, state.LeaseTime, resumed...)
		if err != nil {
			return nil, err
		}
		return k.store.Acquire(ctx, state.LeaseTime, claims...)
	})
	for i, status := range statuses {
		switch {
		case status.Acquired:
			tickets[i].Value = &claims[i]
		case status.Done:
			k.warnOfSharedID(tickets[i])
			tickets[i].Reject(core.Discard(&duplicate.Error{JobID: status.JobID, Note: status.Note}))
		default:
			lease := state.Claim{Key: claims[i].Key, Owner: status.Holder}
			if status.OfFormer {
				lease.Key = claims[i].Former
			}
			tickets[i].Wait(core.Wait{Reason: "idempotency key in use", Key: claims[i].Key, Retry: retryDelay})
			k.standIns.noteWait(ctx, k.process, tickets[i].Job(), lease)
		}
	}
	return err
}

func takeClaim(ticket *core.Ticket) (claim *state.Claim, held bool) {
	claim, held = ticket.Value.(*state.Claim)
	ticket.Value = nil
	return claim, held
}

// freeing collects the claims that some tickets give up.
type freeing struct {
	ended []state.Claim
	// paused has the claims of jobs that will continue from a checkpoint.
	paused []state.Claim
	// These are the transfers of the paused claims, by where their jobs wait.
	inPlace, behindBacklog []state.Claim
}

// pause gives up the claim of a job that will be admitted again.
func (f *freeing) pause(claim *state.Claim, job *core.Job, keepsPlace bool) {
	if job.Checkpoint().Saves == 0 {
		f.ended = append(f.ended, *claim)
		return
	}
	f.paused = append(f.paused, *claim)
	transfer := state.Claim{Key: claim.Key, Owner: standIn(job), From: claim.Owner}
	if keepsPlace {
		f.inPlace = append(f.inPlace, transfer)
	} else {
		f.behindBacklog = append(f.behindBacklog, transfer)
	}
}

// isOrdered reports whether a job keeps its place when it yields. If it loses that after all, a duplicate can
// be ahead of it in its order, and they would wait for each other throughout a long lease.
func (k *keys) isOrdered(ticket *core.Ticket) bool {
	if k.ordering == core.OrderingKey {
		return ticket.Delivery().Key != "" || ticket.Job().OrderingKeyBy(k.orderBy) != ""
	}
	return k.ordering == core.OrderingPartition || k.ordering == core.OrderingQueue
}

// handOver frees the keys after an error, as a retry does.
func (k *keys) handOver(ctx context.Context, f *freeing) {
	if len(f.paused) == 0 {
		return
	}
	k.store.Leases.ReleaseWith(f.paused, func() error {
		return errors.Join(k.store.Transfer(ctx, state.LeaseTime, f.inPlace...), k.store.Transfer(ctx, standInLease, f.behindBacklog...))
	})
}

func (k *keys) release(ctx context.Context, tickets []*core.Ticket) {
	var f freeing
	for _, ticket := range tickets {
		claim, held := takeClaim(ticket)
		if held {
			f.pause(claim, ticket.Job(), k.isOrdered(ticket))
		}
	}
	k.store.Leases.Release(ctx, f.ended...)
	k.handOver(ctx, &f)
}

func (k *keys) complete(ctx context.Context, tickets []*core.Ticket) {
	f := freeing{ended: make([]state.Claim, 0, len(tickets))}
	finish := k.store.Leases.Release
	for _, ticket := range tickets {
		claim, held := takeClaim(ticket)
		end := ticket.Completion()
		if !held && ticket.Delivery().Finished && end.Outcome == core.OutcomeSuccess {
			// A late cancellation has kept the job from taking its key.
			claim, held = new(k.claim(ticket.Job())), true
		}
		switch {
		case !held:
			continue
		case end.Abandoned: // the retry must not start at once beside the abandoned handler
			k.store.Leases.Abandon(*claim)
			continue
		case end.Outcome == core.OutcomeSuccess && k.feature.isDelegated(ticket.Job()):
			k.store.Leases.Abandon(*claim) // The key is done already.
			continue
		case end.Outcome == core.OutcomeSuccess:
			claim.TTL = k.ttl
			finish = k.store.Leases.Commit
		case end.Verdict == core.VerdictRelease && !end.Lost:
			f.pause(claim, cmp.Or(end.Checkpointed, ticket.Job()), k.isOrdered(ticket))
			continue
		}
		f.ended = append(f.ended, *claim)
	}
	finish(ctx, f.ended...)
	k.handOver(ctx, &f)
}

// freeStandIns frees the keys of jobs that end while they wait to continue. Unlike complete, it sees a
// job again whose yield a cancellation has overtaken.
func (k *keys) freeStandIns(ctx context.Context, tickets []*core.Ticket) error {
	var claims []state.Claim
	for _, ticket := range tickets {
		if ticket.Value != nil {
			continue
		}
		end := ticket.Completion()
		for _, job := range []*core.Job{ticket.Job(), end.Checkpointed} {
			if hasEnded(end) && job != nil && job.Checkpoint().Saves > 0 {
				claims = append(claims, k.standInClaims(job)...)
			}
		}
	}
	if len(claims) > 0 {
		k.store.Leases.Release(ctx, claims...) // after an error, the store frees them later
	}
	return nil
}

// hasEnded reports whether a job that has not succeeded will not return either.
func hasEnded(end core.Completion) bool {
	return !end.Lost && (end.Outcome == core.OutcomeDiscarded || end.Outcome == core.OutcomeDead)
}

// listen marks the key of an abandoned handler that succeeded after all, so its retry is skipped.
func (k *keys) listen(ev *core.Event) {
	isLateSuccess := ev.Kind == eventkind.StuckReturned && ev.Outcome == core.OutcomeSuccess
	if isLateSuccess && k.counts(ev.Job) && !k.feature.isDelegated(ev.Job) {
		claim := k.claim(ev.Job)
		claim.TTL = k.ttl
		k.store.Leases.FinishLater(claim)
	}
}
