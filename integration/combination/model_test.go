package combination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// model has one method for each promise. exemptions_test.go says when a promise does not apply.
type model struct {
	*history
	errorf func(format string, args ...any)
}

// workflowRules hold in every scenario.
var workflowRules = map[string]func(model){
	"workflow end":    model.workflowsEnd,
	"workflow cancel": model.cancelledWorkflowsStartNothing,
	"step needs":      model.stepsWaitForNeeds,
	"step once":       model.succeededStepsNeverStart,
	"signal":          model.sendersLearnWhatWon,
	"branch":          model.branchesExcludeEachOther,
	"checkpoint":      model.checkpointsAreOwn,
	"step owner":      model.stepsHaveOneOwner,
}

// jobRules assume that no job or key is lost, and that jobs stay in their process.
var jobRules = map[string]func(model){
	"final state": model.jobsFinish,
	"cancel":      model.cancelledJobsNeverStart,
	"notice":      model.noticesFollowCancellations,
	"order":       model.orderHolds,
	"rate":        model.rateHolds,
	"concurrency": model.concurrencyHolds,
	"limit":       model.concurrencyLimitHolds,
	"time":        model.delaysAndDeadlinesHold,
	"attempts":    model.attemptsAreCounted,
	"resume":      model.runsResume,
	"commit":      model.commitsAreFinal,
	"idempotency": model.keysSucceedOnce,
	"unique":      model.uniqueKeysHaveOneOwner,
	"finished":    model.keysLastUntilFinished,
	"debounce":    model.debounceHolds,
	"record":      model.recordsMatchRuns,
	"outcome":     model.reportedDeathsAreReal,
	"operation":   model.operationsSucceed,
	"leftover":    model.noKeyIsLeft,
}

func checkModel(t *testing.T, h *history) {
	rules := maps.Clone(workflowRules)
	if h.variant == outside {
		rules["leftover"] = model.noKeyOutlivesItsJob
	} else {
		maps.Copy(rules, jobRules)
	}
	for name, rule := range rules {
		rule(model{h, func(format string, args ...any) { t.Errorf("rule %q: %s", name, fmt.Sprintf(format, args...)) }})
	}
}

func (m model) jobsFinish() {
	for _, p := range m.publishes {
		died := p.reached(tracking.StateDead)
		switch {
		case m.dead[p.identity] && !died:
			m.errorf("%s has a dead letter but did not fail", p)
		case !p.confirmed, p.reached(tracking.StateComplete), p.reached(tracking.StateDiscarded), m.dead[p.identity]:
		case died && m.revived(p), m.mayBeCancelled(p), m.mayBeSuperseded(p):
		case died && m.breaker != "" && m.duplicate(p): // an open breaker gave the last attempt back, and idempotency discarded its repeat
		case died && !m.redelivers():
			m.errorf("%s failed but has no dead letter", p)
		case p.deadline == 0 && !m.duplicate(p):
			m.errorf("%s never finished", p)
		}
	}
}

func (m model) cancelledJobsNeverStart() {
	for _, r := range m.runs {
		if e := m.cancellation(r.publish); e != nil && r.Start.Sub(e.end) > m.startLag && !m.runsUnchecked(r) && !m.mayRunAlone(r) {
			m.errorf("%s started at %s, after the %s at %s", r.publish, m.clock(r.Start), e.action, m.clock(e.end))
		}
	}
}

// orderHolds compares first starts. Delayed jobs, retries and replays have no place in the order.
func (m model) orderHolds() {
	last := map[[2]string]*run{}
	for _, r := range m.runs {
		p := r.publish
		if m.ordering == core.OrderingNone || r != p.runs[0] || !p.original() || p.delay > 0 || p.debounceKey != "" || m.mayRunAlone(r) {
			continue
		}
		key := [2]string{p.process, p.partitionKey}
		if m.ordering == core.OrderingQueue {
			key[1] = ""
		}
		before := last[key]
		switch {
		case before == nil:
		case before.publish.Serial > p.Serial:
			m.errorf("%s was overtaken by %s", p, before.publish)
		case before.End.After(r.Start) && !r.sharesCall(before) && !m.redelivers():
			m.errorf("%s started while %s ran", p, before.publish)
		}
		last[key] = r
	}
}

func (m model) rateHolds() {
	if m.rate == 0 {
		return
	}
	starts := map[[2]string][]time.Time{}
	for _, r := range m.runs {
		if m.mayRunAlone(r) {
			continue
		}
		bucket, tolerance := [2]string{r.publish.process}, 20*time.Millisecond
		if m.byTenant {
			bucket[1], tolerance = r.publish.tenant, 200*time.Millisecond
		}
		starts[bucket] = append(starts[bucket], r.Start)
		for i, first := range starts[bucket] {
			n, window := len(starts[bucket])-i, r.Start.Sub(first)
			if time.Duration(n-m.burst)*time.Second/time.Duration(m.rate) > window+tolerance+m.startLag+m.bulkLag(r) {
				m.errorf("%s at %s is start %d within %s", r.publish, m.clock(r.Start), n, window)
				return
			}
		}
	}
}

func (m model) concurrencyHolds() {
	for i, r := range m.runs {
		running := 1
		calls := []*run{r}
		for _, other := range m.runs[:i] {
			if other.Host == r.Host && other.publish.process == r.publish.process && other.End.After(r.Start) && !slices.ContainsFunc(calls, other.sharesCall) {
				running, calls = running+1, append(calls, other)
			}
		}
		if running > m.concurrency {
			m.errorf("%s is one of %d running jobs", r.publish, running)
		}
	}
}

// concurrencyLimitHolds counts across hosts. A run has no permit once its lease may have expired.
func (m model) concurrencyLimitHolds() {
	for i, r := range m.runs {
		running := 1
		for _, other := range m.runs[:i] {
			sameKey := other.publish.process == r.publish.process && (!m.limitByTenant || other.publish.tenant == r.publish.tenant)
			if sameKey && other.End.After(r.Start) && m.downtime(stateStore, other.Start, r.Start) <= state.LeaseTime*2/3 {
				running++
			}
		}
		if m.limit > 0 && running > m.limit {
			m.errorf("%s at %s is one of %d running jobs", r.publish, m.clock(r.Start), running)
		}
	}
}

func (m model) delaysAndDeadlinesHold() {
	for _, r := range m.runs {
		p := r.publish
		if late := r.Start.Sub(r.Deadline); !r.Deadline.IsZero() && late > m.handlerLag {
			m.errorf("%s started %s after its deadline", p, late)
		}
		if early := p.delay - r.Start.Sub(p.cause.begin); p.original() && early > time.Millisecond {
			m.errorf("%s started %s early", p, early)
		}
	}
}

// attemptsAreCounted checks that only a failed run uses an attempt, and that none is repeated.
func (m model) attemptsAreCounted() {
	for _, p := range m.publishes {
		next := 1
		for i, r := range p.runs {
			if i == 0 && p.cause.is(actRetry) { // a waiting job keeps its count
				next = r.Attempt
			}
			if r.Attempt > min(next, maxAttempts) {
				m.errorf("%s ran attempt %d, want at most %d", p, r.Attempt, next)
			}
			spared := m.breaker != "" && r.Attempt == next-1 // an open breaker gives a failed attempt back
			if i > 0 && !m.redelivers() && !spared && (r.Attempt < next || p.runs[i-1].state() != "") {
				m.errorf("%s repeated attempt %d", p, r.Attempt)
			}
			if r.Result == "RETRY" {
				next = max(next, r.Attempt+1)
			}
		}
	}
}

func (p *publish) idempotencyScope() string {
	return state.Key("idempotency", p.process, cmp.Or(p.idempotencyKey, p.id))
}

func (m model) keysSucceedOnce() {
	earlier := map[string][]*run{}
	for _, r := range m.runs {
		key := r.publish.idempotencyScope()
		for _, other := range earlier[key] {
			if m.idempotency && (other.Result == "SUCCESS" || other.End.After(r.Start)) && !m.mayLoseKey(other) {
				m.errorf("%s started at %s although %s had its key", r.publish, m.clock(r.Start), other.publish)
			}
		}
		earlier[key] = append(earlier[key], r)
	}
}

// uniqueOwner returns the latest publish that took a key before the given step.
func (m model) uniqueOwner(key string, before int) (owner *publish) {
	for _, p := range m.publishes {
		if p.confirmed && p.original() && p.cause.index < before && p.uniqueKey != "" && state.Key("unique", p.process, p.uniqueKey) == key {
			owner = p
		}
	}
	return owner
}

// mayOwnKey is false once a publish was cancelled, if it had no other way to finish.
func (m model) mayOwnKey(p *publish, before int) bool {
	if p == nil {
		return false
	}
	e := m.cancellation(p)
	return e == nil || e.index > before || p.deadline > 0 || m.duplicate(p) || m.revived(p)
}

func (m model) uniqueKeysHaveOneOwner() {
	for _, e := range m.events {
		if !e.is(actPublish) || e.job.uniqueKey == "" {
			continue
		}
		owner := m.uniqueOwner(state.Key("unique", e.job.process, e.job.uniqueKey), e.index)
		switch {
		case errors.Is(e.err, unique.ErrDuplicate) && !m.mayOwnKey(owner, e.index):
			m.errorf("%s was rejected at %s for a free key, last owned by %s", e.job.id, m.clock(e.begin), owner)
		case e.err == nil && owner != nil && !m.has(func(c *event) bool { return c.index < e.index && c.mayCancel(owner) }):
			m.errorf("%s lost its key to %s", owner, e.job.id)
		}
	}
}

func (m model) noKeyIsLeft() {
	for key, value := range m.keys {
		feature, _, _ := strings.Cut(key, ":")
		switch {
		case feature == "checkpoint" && m.mayLeaveCheckpoints():
		case expiresUnused(feature), strings.HasPrefix(key, "{workflows}"), strings.HasPrefix(key, "{unique}"): // see noKeyOutlivesItsJob
		case strings.HasPrefix(value, "L"):
			m.errorf("%s is still leased", key)
		case feature == "unique" && m.mayOwnKey(m.uniqueOwner(key, len(m.events)), len(m.events)):
		case feature == "debounce", m.finishedOwner(key, len(m.events)) != nil: // see keysLastUntilFinished
		case feature == "idempotency" && (m.succeeded(key) || m.noticeSucceeded(key)):
		default:
			m.errorf("key %s is left with value %s", key, value)
		}
	}
}

// noKeyOutlivesItsJob allows the keys that expire by themselves and hold up no job.
func (m model) noKeyOutlivesItsJob() {
	for key, value := range m.keys {
		feature, _, _ := strings.Cut(key, ":")
		switch {
		case expiresUnused(feature), feature == "debounce", feature == "checkpoint", strings.HasPrefix(key, "{workflows}:withdrawn:"):
		case strings.HasPrefix(value, "L"):
			m.errorf("%s is still leased", key)
		case feature == "idempotency", m.hasWindow(key), m.mayLoseListing(key):
		default:
			m.errorf("key %s is left with value %s", key, value)
		}
	}
}

// expiresUnused reports whether the keys of a feature belong to no job.
func expiresUnused(feature string) bool {
	return slices.Contains([]string{"fleet", "history", "breaker", "waiting", "outcomes", "notify", "notify_hidden"}, feature)
}

// hasWindow reports whether a key is a unique key for a fixed time.
func (m model) hasWindow(key string) bool {
	return m.has(func(e *event) bool { return e.job != nil && state.Key("unique", e.job.process, e.job.uniqueKey) == key })
}

func (m model) operationsSucceed() {
	for _, e := range m.events {
		switch {
		case e.is(actWait) && errors.Is(e.err, context.Canceled):
			if !m.mayLoseRecords() {
				m.errorf("%s/%s still has a waiter", e.job.process, e.job.id)
			}
		case e.target != nil && e.refused():
		case errors.Is(e.err, tracking.ErrNotFound):
			if slices.ContainsFunc(m.publishes, func(p *publish) bool { return e.follows(p) && m.recorded(p, e) && !m.mayBeRemoved(p) }) {
				m.errorf("%s/%s was not found at %s", e.job.process, e.job.id, m.clock(e.begin))
			}
		case e.err == nil, e.refused(), errors.Is(e.err, unique.ErrDuplicate), errors.Is(e.err, tracking.ErrFailed):
		case !m.has(func(f *event) bool { return f.index < e.index && f.is(actOutage, actStall, actLoseReply) }):
			m.errorf("%s failed without a fault: %v", e.action, e.err)
		}
	}
}
