package monitoring

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// figure pairs a number that operators see with its true value.
type figure struct {
	kind string // of the sources that have it
	// sum names the numbers that add up to it, joined by "+". One that ends in "?" may be absent.
	sum  string
	want func(*facts) float64
	// applies limits it to some processes and moments. nil means all.
	applies func(s *site, process string) bool
	// ofMessages means that it counts each copy of a job at the broker.
	ofMessages bool
}

// heldBack selects the process with a limit, while hosts apply it.
func heldBack(s *site, process string) bool { return process == "limited" && len(s.hosts) > 0 }

var figures = []figure{
	{kind: "stats", sum: "running", want: func(f *facts) float64 { return f.running }},
	{kind: "stats", sum: "dead", want: func(f *facts) float64 { return f.dead }},
	{kind: "stats", sum: "ready+delayed+in_flight?", want: func(f *facts) float64 { return f.unfinished }, ofMessages: true},
	{kind: "stats", sum: "delayed", want: func(f *facts) float64 { return f.notDue }, ofMessages: true},
	{kind: "stats", sum: "waiting?+waiting.jobs?", want: func(f *facts) float64 { return f.unfinished - f.running }, applies: heldBack, ofMessages: true},
	{kind: "stats", sum: "retrying", want: func(*facts) float64 { return 0 }},

	{kind: "history", sum: "completed", want: func(f *facts) float64 { return f.completed }},
	{kind: "history", sum: "discarded", want: func(f *facts) float64 { return f.discarded }},
	{kind: "history", sum: "dead", want: func(f *facts) float64 { return f.dead }},
	{kind: "history", sum: "failed", want: func(f *facts) float64 { return f.failed }},

	{kind: "metrics", sum: "inflight", want: func(f *facts) float64 { return f.running }},
	{kind: "metrics", sum: "queue_dead", want: func(f *facts) float64 { return f.dead }},
	{kind: "metrics", sum: "queue_total", want: func(f *facts) float64 { return f.unfinished }, ofMessages: true},
	{kind: "metrics", sum: "queue_delayed", want: func(f *facts) float64 { return f.notDue }, ofMessages: true},
	{kind: "metrics", sum: "queue_waiting", want: func(f *facts) float64 { return f.unfinished - f.running }, applies: heldBack, ofMessages: true},
	{kind: "metrics", sum: "jobs_total.success", want: func(f *facts) float64 { return f.runsOfLiveHosts["SUCCESS"] }},
	{kind: "metrics", sum: "jobs_total.requeued", want: func(f *facts) float64 { return f.runsOfLiveHosts["RETRY"] }},
	{kind: "metrics", sum: "jobs_total.dead", want: func(f *facts) float64 { return f.runsOfLiveHosts["FAIL"] }},
	{kind: "metrics", sum: "jobs_total.discarded", want: func(f *facts) float64 { return f.runsOfLiveHosts["DISCARD"] }},
}

// total returns false if the figure is unknown.
func (f figure) total(n numbers) (total float64, known bool) {
	for term := range strings.SplitSeq(f.sum, "+") {
		name, optional := strings.CutSuffix(term, "?")
		value, present := n[name]
		if !present && !optional {
			return 0, false
		}
		total += value
	}
	return total, true
}

func (f figure) accepts(got float64, truth *facts) bool {
	surplus := got - f.want(truth)
	return surplus == 0 || (f.ofMessages && surplus > 0 && surplus <= truth.possibleCopies)
}

// compare waits until each source has shown each figure with its true value. They need not do so at
// the same moment, because a broker's counts are not one snapshot while jobs move between its queues.
func (s *site) compare(moment string) {
	s.T.Helper()
	matched, done := map[string]bool{}, map[string]bool{}
	s.until("the figures "+moment, func() []string {
		differences := map[string]string{}
		for _, source := range sources {
			if done[source.name] || (source.kind == "metrics" && len(s.hosts) == 0) {
				continue
			}
			told, before := source.read(s), len(differences)
			for process, truth := range s.truth() {
				for _, f := range figures {
					key := fmt.Sprintf("%s of %s in %s", f.sum, process, source.name)
					if f.kind != source.kind || matched[key] || (f.applies != nil && !f.applies(s, process)) {
						continue
					}
					got, known := f.total(told[process])
					matched[key] = known && f.accepts(got, truth)
					if !matched[key] {
						differences[key] = fmt.Sprintf("%s is %v (known: %t), want %v: %v", key, got, known, f.want(truth), told[process])
					}
				}
			}
			done[source.name] = len(differences) == before
		}
		return slices.Sorted(maps.Values(differences))
	})
}

// compareWaits requires the waits of a process to be within the 25 % that the manual promises.
func (s *site) compareWaits(process string) {
	s.T.Helper()
	least, most := s.waits(process)
	check := func(name string, got, least, most float64) {
		s.T.Logf("%s is %.4f s, and the ledger has %.4f to %.4f s", name, got, least, most)
		if got < 0.75*least || got > 1.25*most {
			s.T.Errorf("%s is wrong", name)
		}
	}
	for _, source := range sources {
		switch source.kind {
		case "history":
			told := source.read(s)[process]
			check("the median wait in "+source.name, told["wait_p50_seconds"], least[len(least)/2-1], most[len(most)/2])
			check("the mean wait in "+source.name, told["wait_seconds"], mean(least), mean(most))
		case "metrics":
			told := source.read(s)[process]
			check("the mean wait in "+source.name, told["job_wait_seconds.sum"]/told["job_wait_seconds.count"], mean(least), mean(most))
		}
	}
}

func mean(values []float64) (total float64) {
	for _, value := range values {
		total += value / float64(len(values))
	}
	return total
}
