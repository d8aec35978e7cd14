package combination

import (
	"cmp"
	"slices"
	"time"
)

// sharesLimit reports whether two runs count against the same limit.
func sharesLimit(a, b *run, byTenant bool) bool {
	return a.hold.process == b.hold.process && (!byTenant || a.publish.tenant == b.publish.tenant)
}

// rateHolds counts the starts that were admitted in each window that ends with a start.
func (m model) rateHolds() {
	if m.rate == 0 {
		return
	}
	tolerance := 20 * time.Millisecond
	if m.byTenant {
		tolerance = 200 * time.Millisecond
	}
	var counted []*run
	rates := map[*run]int{} // Each rate has its own count.
	for _, r := range m.runs {
		rate := m.rateOf(r)
		reason := cmp.Or(m.mayBeForgotten(m.admittedAt(r), r.Start), excuseIf(rate == 0, "the rate of its key was changing"))
		if reason == "" {
			counted = append(counted, r)
			rates[r] = rate
		}
		bucket := filter(counted, func(other *run) bool { return sharesLimit(r, other, m.byTenant) && rates[other] == rate })
		slices.SortFunc(bucket, func(a, b *run) int { return m.admittedAt(a).Compare(m.admittedAt(b)) })
		var early time.Duration
		for i, first := range bucket {
			needed := m.timeFor(len(bucket)-i, rate)
			early = max(early, needed-r.Start.Sub(m.admittedAt(first)))
		}
		m.expectUnless(reason, r.publish, early <= tolerance, "%s started at %s, %s before the rate allows it", r.publish, m.clock(r.Start), early)
	}
}

// timeFor returns the shortest time in which the rate limit allows a number of starts.
func (s settings) timeFor(starts, rate int) time.Duration {
	if s.hasFixedWindow() {
		// The starts may fill the end of one window and the beginning of another.
		windows := (starts + rate - 1) / rate
		return time.Duration(windows-2) * time.Second
	}
	return time.Duration(starts-min(s.burst, rate)) * time.Second / time.Duration(rate)
}

func (m model) concurrencyHolds() {
	for i, r := range m.runs {
		calls := []*run{r}
		for _, other := range m.runs[:i] {
			if other.Host == r.Host && sharesLimit(r, other, false) && other.End.After(r.Start) && !slices.ContainsFunc(calls, other.sharesCall) {
				calls = append(calls, other)
			}
		}
		m.expect(r.publish, len(calls) <= m.concurrency, "%s at %s is one of %d running jobs", r.publish, m.clock(r.Start), len(calls))
	}
}

// concurrencyLimitHolds counts across hosts.
func (m model) concurrencyLimitHolds() {
	if m.limit == 0 {
		return
	}
	for i, r := range m.runs {
		running := filter(m.runs[:i], func(other *run) bool { return sharesLimit(r, other, m.limitByTenant) && other.End.After(r.Start) })
		running = append(running, r)
		mayLosePermit := func(other *run) excuse { return m.mayLoseLease(other, r.Start) }
		permitted := filter(running, func(other *run) bool { return mayLosePermit(other) == "" })
		limit := m.permitsOf(r)
		// An excuse covers only the runs that have it.
		reason := excuseIf(len(permitted) <= limit, firstExcuse(running, mayLosePermit))
		m.expectUnless(reason, r.publish, len(running) <= limit, "%s at %s is one of %d running jobs", r.publish, m.clock(r.Start), len(running))
	}
}
