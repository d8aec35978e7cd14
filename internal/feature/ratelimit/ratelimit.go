// Package ratelimit limits the starts of jobs across all hosts, at an even pace or in fixed windows.
package ratelimit

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/state"
)

// Reason is the core.Wait.Reason of a job without a token.
const Reason = "rate limit"

// maxJitter spreads the hosts that wait for one token, so that the nearest does not get every token.
const maxJitter = 10 * time.Millisecond

// distantToken is the wait beyond which the engine postpones even the first job of a bucket.
const distantToken = time.Minute - maxJitter

// Deps are the parts of a program that the feature uses.
type Deps struct {
	Stores interface {
		WithState(func(*state.Store) core.Extension) core.Extension
	}
	KeyLimits interface {
		SourceOf(*config.Process) *keylimit.Source
	}
}

// Attachment implements the rate_limit section of a process. List it after the other features
// with a stage, so that the jobs they refuse use no token.
func Attachment(deps Deps) host.Attachment {
	return host.Attachment{Name: "rate_limit", Extend: func(p *config.Process) core.Extension {
		if p.RateLimit.Limit == 0 {
			return core.Extension{}
		}
		return deps.Stores.WithState(func(store *state.Store) core.Extension {
			l := newLimiter(storeOn(store), p.Name, p.RateLimit)
			l.hasPriorities = p.Priority == core.PriorityLevels
			if l.By != "" {
				l.source = deps.KeyLimits.SourceOf(p)
			}
			return core.Extension{Stage: &core.Stage{
				By: l.By, Attach: func(wake func(string)) { l.wake = wake },
				Admit: l.admit, Release: l.release, Postpone: l.postpone, Complete: l.complete,
			}}
		})
	}}
}

// limiter is the rate limit of one process. A ticket's value is a grant or a refusal.
type limiter struct {
	config.RateLimit
	standard      setting
	store         store
	process       string
	hasPriorities bool
	source        *keylimit.Source
	wake          func(key string) // wakes the jobs that wait in the engine

	mu     sync.Mutex
	values *keylimit.Values // the latest that follow has seen; nil before that
	// repaced has the keys whose value has changed since they last had a job postponed. Their earlier jobs may have been recalled.
	repaced map[string]bool
}

type (
	grant   struct{ *request }
	refusal struct{ *request }
)

func newLimiter(store store, process string, limit config.RateLimit) *limiter {
	return &limiter{RateLimit: limit, standard: settingOf(process, limit), store: store, process: process, repaced: map[string]bool{}}
}

// setting is the pace of some buckets, and the scope of their names.
type setting struct {
	pace
	scope string
}

func settingOf(process string, limit config.RateLimit) setting {
	if limit.FixedWindow {
		return setting{pace: pace{interval: limit.Per, perWindow: limit.Limit}, scope: fmt.Sprintf("%s:window:%d", process, limit.Per)}
	}
	interval := limit.Interval()
	// The slack makes up for timers that fire late. With by, it also makes up for brokers that return postponed jobs late.
	slack := 2 * maxJitter
	if limit.By != "" {
		slack = max(200*time.Millisecond, interval/20)
	}
	tolerance := time.Duration(max(limit.Burst-1, 0))*interval + slack
	// With the interval in the key, a new limit does not wait for start times of the old one.
	return setting{pace: pace{interval: interval, tolerance: tolerance}, scope: fmt.Sprintf("%s:%d", process, interval)}
}

// follow wakes the jobs of the keys whose value has changed.
func (l *limiter) follow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	latest := l.source.Known()
	if l.values != nil && l.values != latest {
		for _, key := range l.values.Changed(*latest) {
			l.repaced[key] = true
			l.wake(waitKey(key))
		}
	}
	l.values = latest
}

// waitKey is not empty for the jobs that lack a key, because other jobs can pass them.
func waitKey(key string) string { return "=" + key }

// perBucket returns one request for each bucket of a batch.
func (l *limiter) perBucket(op string, tickets []*core.Ticket) (requests []*request) {
	values := *l.source.Known()
	byKey := map[string]*request{}
	for i, ticket := range tickets {
		key := ticket.Job().KeyBy(l.By)
		r := byKey[key]
		if r == nil {
			s := l.standard
			if own := values[key]; own.Rate > 0 {
				s = settingOf(l.process, own.ApplyToRate(l.RateLimit))
			}
			r = &request{op: op, key: state.Key("rate", s.scope, key), pace: s.pace, label: key}
			byKey[key], requests = r, append(requests, r)
		}
		r.jobs = append(r.jobs, i)
	}
	return requests
}

func (l *limiter) admit(ctx context.Context, tickets []*core.Ticket) error {
	err := l.source.Refresh(ctx)
	if err != nil {
		return err
	}
	l.follow()
	if len(tickets) == 0 {
		return l.store.Probe(ctx)
	}
	requests := l.perBucket(opTake, tickets)
	if l.hasPriorities {
		rankJobs(requests, tickets)
	}
	err = l.store.apply(ctx, requests)
	if err != nil {
		return err
	}
	for _, r := range requests {
		wait := core.Wait{Reason: Reason, Label: r.label, By: l.By, Retry: r.wait + rand.N(maxJitter), Requeue: l.FixedWindow}
		if l.By != "" {
			wait.Key = waitKey(r.label)
		}
		for n, i := range r.jobs {
			if n < r.granted {
				tickets[i].Value = grant{r}
			} else {
				tickets[i].Value = refusal{r}
				tickets[i].Wait(wait)
			}
		}
	}
	return nil
}

// rankJobs puts the most urgent jobs of each request first.
func rankJobs(requests []*request, tickets []*core.Ticket) {
	ranks := make([]int, len(tickets))
	for i, ticket := range tickets {
		ranks[i] = jobmeta.Rank(ticket.Job())
	}
	for _, r := range requests {
		slices.SortStableFunc(r.jobs, func(a, b int) int { return ranks[a] - ranks[b] })
		var digits []byte
		for _, i := range r.jobs {
			digits = strconv.AppendInt(digits, int64(ranks[i]), 10)
		}
		r.ranks = string(digits)
	}
}

// postpone spreads the jobs of each bucket, so that they return at the rate at which they can run.
func (l *limiter) postpone(ctx context.Context, tickets []*core.Ticket) []time.Duration {
	requests, delays := l.perBucket(opPropose, tickets), make([]time.Duration, len(tickets))
	for _, r := range requests {
		// No job waits in the worker for a distant token, so one returns for it. The jobs that
		// were postponed earlier may be cancelled.
		if first, ok := tickets[r.jobs[0]].Value.(refusal); ok && first.wait > distantToken {
			delays[r.jobs[0]] = first.wait
			r.jobs = r.jobs[1:]
		}
	}
	if l.store.apply(ctx, l.resetsBefore(requests)) != nil || l.store.apply(ctx, requests) != nil {
		return nil
	}
	for _, r := range requests {
		for n, i := range r.jobs { // jobs beyond the horizon return for the first free token
			delays[i] = r.wait + time.Duration(min(n, r.granted))*r.interval
		}
	}
	return delays
}

// resetsBefore frees the return times of recalled jobs, behind which the next ones would otherwise queue.
func (l *limiter) resetsBefore(proposals []*request) (resets []*request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range proposals {
		if l.repaced[r.label] {
			delete(l.repaced, r.label)
			resets = append(resets, &request{op: opReset, key: r.key, pace: r.pace})
		}
	}
	return resets
}

// release refunds unused tokens. After an error they stay unused.
func (l *limiter) release(ctx context.Context, tickets []*core.Ticket) {
	l.follow() // While an earlier stage refuses every job, admit is not called.
	refunds := map[grant]*request{}
	for i, ticket := range tickets {
		if g, ok := ticket.Value.(grant); ok {
			ticket.Value = nil
			if refunds[g] == nil {
				refunds[g] = &request{op: opRefund, key: g.key, pace: g.pace, receipt: g.receipt}
			}
			refunds[g].jobs = append(refunds[g].jobs, i)
		}
	}
	_ = l.store.apply(ctx, slices.Collect(maps.Values(refunds)))
}

func (l *limiter) complete(ctx context.Context, tickets []*core.Ticket) {
	var unstarted, cancelled []*core.Ticket
	for _, ticket := range tickets {
		_, waited := ticket.Value.(refusal)
		end := ticket.Completion()
		switch {
		case waited && end.Reason == jobrun.ReasonCancelled:
			cancelled = append(cancelled, ticket)
		case !waited && !end.Started:
			unstarted = append(unstarted, ticket)
		}
	}
	l.release(ctx, unstarted)
	// The postponed jobs behind them may be cancelled too, so new jobs must not queue behind those.
	_ = l.store.apply(ctx, l.perBucket(opReset, cancelled))
}
