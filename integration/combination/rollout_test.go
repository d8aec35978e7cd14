package combination

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/tracking"
)

// A rollout changes the config in the middle of a scenario. The hosts and the client get it one after another, between
// the other operations and faults.
const (
	actDeploy        action = "deploy" // programs that start from now on have the new config
	actRestartClient action = "restart client"
)

// oldQueuePrefix starts the names of the queues before a change of address.
const oldQueuePrefix = "old-"

var orderRules = []string{"order", "strict order", "key overlap", "priority"}

// rollout is the change of a scenario, whose own settings are those after it.
type rollout struct {
	before settings
	// rules depend on what changes, so they apply once all hosts have it. All others apply throughout.
	rules []string
}

// changeOf picks the settings that precede s. Each kind of change turns something on in some scenarios, and off in others.
func changeOf(r *rand.Rand, s settings, shape drivertest.Shape) *rollout {
	kinds := []string{"idempotency", "rate", "limit", "breaker"}
	if !shape.InPlace { // Such a broker counts attempts itself, and starts again for a moved job.
		kinds = append(kinds, "address", "address", "address")
	}
	if shape.Keyed || shape.Partitions > 0 {
		kinds = append(kinds, "order", "order", "order")
	}
	kind := pick(r, kinds...)
	change := &rollout{before: s, rules: []string{kind, "priority"}}
	switch kind {
	case "idempotency":
		change.before.idempotency = !s.idempotency
	case "rate":
		change.before.rate = toggled(s.rate, 2)
	case "limit":
		change.before.limit = toggled(s.limit, 1)
	case "breaker":
		change.before.breaker = toggled(s.breaker, "failures: 2")
	case "address":
		change.before.queuePrefix = oldQueuePrefix
		change.rules = orderRules
	case "order":
		return changeOfOrder(s, shape.Keyed)
	}
	return change
}

func changeOfOrder(s settings, canBeStrict bool) *rollout {
	before := s
	before.ordering = core.OrderingNone
	before.isStrict = false
	if s.ordering == core.OrderingNone {
		before.ordering = core.OrderingKey
		before.isStrict = canBeStrict
		before.isFair = false
		before.hasPriorities = false
	}
	return &rollout{before: before, rules: orderRules}
}

func toggled[T comparable](value, on T) (off T) {
	if value == off {
		return on
	}
	return off
}

// atStart returns the settings of the first hosts.
func (s settings) atStart() settings {
	if s.rollout == nil {
		return s
	}
	return s.rollout.before
}

// addRollout begins after a quarter of the steps, and leaves about half of them for the new config.
func (s *scenario) addRollout(r *rand.Rand) {
	restarts := []step{{action: actRestartClient}}
	for i := range s.hosts {
		restarts = slices.Insert(restarts, r.IntN(len(restarts)+1), step{action: actRestart, host: i})
	}
	at := len(s.steps) / 4
	for _, next := range append([]step{{action: actDeploy}}, restarts...) {
		next.isOfRollout = true
		s.steps = slices.Insert(s.steps, at, next)
		at += 3
	}
	if s.atStart().queuePrefix == "" {
		return
	}
	for _, process := range s.processes {
		// The longer pause gives the reconciler time to misjudge the jobs.
		s.steps = slices.Insert(s.steps, at, step{action: actMove, process: process, after: millis(r, 3000, 40_000), isOfRollout: true})
	}
}

// bringJobs repeats the move until the previous address is empty, as an operator who follows the status does. It
// returns the latest error.
func (c *client) bringJobs(ctx context.Context, process string) (failure error) {
	for range 120 {
		isLeft := false
		_, err := move.FromPrevious(ctx, c.service.ForMove(), process, move.Options{Note: func(string) { isLeft = true }})
		if err == nil && !isLeft {
			return failure
		}
		failure = cmp.Or(err, failure)
		time.Sleep(time.Second)
	}
	c.t.Errorf("jobs of %s stay at its previous address: %v", process, failure)
	return failure
}

// forRule returns the part of the history to which a rule applies.
func (h *history) forRule(name string) *history {
	if h.rollout == nil || !slices.Contains(h.rollout.rules, name) {
		return h
	}
	last := lastOf(h.events, func(e *event) bool { return e.isOfRollout })
	ended := last.end
	for _, e := range h.events[:last.index] {
		if e.is(actRestart) && e.end.After(ended) {
			ended = e.end
		}
	}
	after := *h
	after.publishes = filter(h.publishes, func(p *publish) bool { return p.cause.begin.After(ended) })
	after.runs = filter(h.runs, func(r *run) bool {
		// An earlier job may have lost its place already, but must not run beside another of its key.
		needsPlace := name == "order" || name == "strict order"
		return r.Start.After(ended) && (!needsPlace || r.publish.cause.begin.After(ended))
	})
	return &after
}

// mayEndWithoutIdempotency covers the lease under which a job has waited with its checkpoint during a rollout. A host
// without the setting may have ended the job. The lease then lasts until a duplicate finds the job gone.
func (m model) mayEndWithoutIdempotency(key string) excuse {
	if m.idempotency == m.atStart().idempotency || !strings.HasPrefix(m.keys[key], "L") {
		return ""
	}
	afterwards := m.forRule("idempotency").runs
	return firstExcuse(m.runs, func(r *run) excuse {
		keepsCheckpoint := r.state() == "" || r.state() == tracking.StateDead // A replay continues from it.
		hasWaited := r.Saved > 0 && keepsCheckpoint && !slices.Contains(afterwards, r)
		return excuseIf(hasWaited && r.hold.idempotencyScope() == key, "a host without idempotency ended its job")
	})
}
