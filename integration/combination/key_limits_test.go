package combination

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/ops/limits"
)

const actLimit action = "limit" // a tenant gets its own limits, or is reset

// limitSpread bounds the time in which hosts read a changed limit: a poll of half a second, a rest of one, and the calls.
const limitSpread = 2 * time.Second

// limitChange is a reset if its value is zero.
type limitChange struct {
	tenant string
	value  keylimit.Value
}

// addLimitChanges leaves out the scenarios whose rules count on the configured limit.
func (s *scenario) addLimitChanges(r *rand.Rand) {
	limitsTenants, pacesTenants := s.limit > 0 && s.limitByTenant, s.rate > 0 && s.byTenant
	isOrdinary := slices.Contains([]variant{ordinary, longJobs, resends}, s.variant) && s.rollout == nil && !s.limitsTenantsInTurn()
	if !s.fleet || !isOrdinary || (!limitsTenants && !pacesTenants) {
		return
	}
	for _, at := range []int{0, r.IntN(len(s.steps)), r.IntN(len(s.steps))} {
		change := &limitChange{tenant: pick(r, "a", "a", "b")}
		if limitsTenants {
			change.value.Concurrency = pick(r, 0, 1, 3)
		}
		if pacesTenants {
			change.value.Rate = pick(r, 0, 1, 20)
		}
		s.steps = slices.Insert(s.steps, at, step{action: actLimit, process: pick(r, s.processes...), limit: change})
	}
}

func (c *client) changeLimit(ctx context.Context, e *event) error {
	if e.limit.value == (keylimit.Value{}) {
		return limits.Reset(ctx, c.service.ForLimits(), e.process, e.limit.tenant)
	}
	return limits.Set(ctx, c.service.ForLimits(), e.process, e.limit.tenant, e.limit.value)
}

// limitsOf returns the values under which a run may have been admitted, with the defaults filled in. A change replaces
// the earlier ones once it has succeeded and all hosts could read it.
func (m model) limitsOf(r *run) []keylimit.Value {
	standard := keylimit.Value{Concurrency: m.limit, Rate: m.rate}
	possible := []keylimit.Value{standard}
	for _, e := range m.events {
		if !e.is(actLimit) || e.process != r.hold.process || e.limit.tenant != r.publish.tenant || e.begin.After(r.Start) {
			continue
		}
		readBy := e.end.Add(limitSpread + m.handlerLag)
		for m.isFaulty(readBy.Add(-limitSpread-m.handlerLag), readBy, stateStore) && readBy.Before(r.Start) {
			readBy = readBy.Add(time.Second)
		}
		if e.err == nil && readBy.Before(m.admittedAt(r)) {
			possible = nil
		}
		own := e.limit.value
		possible = append(possible, keylimit.Value{Concurrency: cmp.Or(own.Concurrency, m.limit), Rate: cmp.Or(own.Rate, m.rate)})
	}
	return possible
}

// permitsOf returns the highest concurrency limit under which a run may have been admitted.
func (m model) permitsOf(r *run) (permits int) {
	for _, value := range m.limitsOf(r) {
		permits = max(permits, value.Concurrency)
	}
	return permits
}

// rateOf returns the rate under which a run was admitted, or 0 if a change leaves that open.
func (m model) rateOf(r *run) int {
	possible := m.limitsOf(r)
	if slices.ContainsFunc(possible, func(v keylimit.Value) bool { return v.Rate != possible[0].Rate }) {
		return 0
	}
	return possible[0].Rate
}
