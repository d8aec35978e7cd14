package combination

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/core"
)

const floodTenant = "flood"

// limitsTenantsInTurn reports whether the jobs that a limit holds back stay at the broker, in the order of priority.
func (s settings) limitsTenantsInTurn() bool {
	return s.isFair && s.hasPriorities && s.limit > 0 && s.limitByTenant
}

// addFlood ends a scenario with a tenant's backlog of low jobs, and a critical job behind it.
func (s *scenario) addFlood(r *rand.Rand) {
	const low = 30
	var jobs []*jobSpec
	for _, earlier := range s.steps {
		if earlier.job != nil && earlier.job.Serial == len(jobs) {
			jobs = append(jobs, earlier.job)
		}
	}
	for i := range low + 1 {
		job := s.newJob(r, jobs)
		jobs = append(jobs, job)
		job.ensureRuns(300*time.Millisecond, "SUCCESS")
		job.Saves = false
		job.id = fmt.Sprint("flood", i)
		job.process = s.processes[0]
		job.tenant = floodTenant
		job.priority = "low"
		next := step{action: actPublish, job: job}
		if i == low {
			job.priority = "critical"
			next.after = time.Second
		}
		s.steps = append(s.steps, next)
	}
}

func (m model) levelOf(p *publish) core.Priority {
	if m.mapped && p.foreign { // The mapping leaves the priority out.
		return core.PriorityNormal
	}
	level, _ := core.ParsePriority(p.priority)
	return level
}

// priorityHoldsWithinLimits counts the less urgent jobs of its tenant that start while a job waits. Each host may use
// the limit once before it fetches the job, and once more before the host that has the job gets a permit.
func (m model) priorityHoldsWithinLimits() {
	if !m.limitsTenantsInTurn() {
		return
	}
	for _, p := range m.publishes {
		isDueAtOnce := p.original() && p.confirmed && p.delay == 0 && p.debounceKey == ""
		mayWaitForDuplicate := (m.idempotency || p.idempotencyKey != "") && p.tenant != floodTenant
		if !isDueAtOnce || mayWaitForDuplicate || len(p.runs) == 0 || m.levelOf(p) == core.PriorityLow {
			continue
		}
		first, from := p.runs[0], p.cause.end.Add(m.startLag)
		passed := filter(m.runs, func(r *run) bool {
			return sharesLimit(first, r, true) && m.levelOf(r.publish) > m.levelOf(p) && r.Start.After(from) && r.Start.Before(first.Start)
		})
		// A job gives up its turn when its check for cancellation or its request for a permit fails. On a flaky store, those of others pass.
		isUnchecked := m.isFaulty(from, first.Start, trackingStore) || m.isFaulty(from, first.Start, stateStore)
		reason := cmp.Or(firstExcuse(p.holdsBy(first.Start), m.mayBeRedelivered), excuseIf(isUnchecked, "a store failed while it waited"))
		// Behind a breaker the job does not ask for a permit, and any host may probe. So its turn begins again.
		turns := 1 + len(filter(p.breakerWaits, first.Start.After))
		m.expectUnless(reason, p, len(passed) <= turns*2*m.limit*m.hosts, "%s waited until %s for %d less urgent jobs", p, m.clock(first.Start), len(passed))
	}
}
