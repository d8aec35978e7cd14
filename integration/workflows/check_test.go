package workflows

import (
	"fmt"
	"strconv"

	"github.com/goconsumer/consumer"
)

type problems []string

func (p *problems) add(format string, args ...any) { *p = append(*p, fmt.Sprintf(format, args...)) }

// checkLog checks that the right steps ran, each after those that it needs. It also counts the
// repeated runs.
func (m model) checkLog(id string, entries []entry) (p problems, repeats int) {
	seen := map[entry]bool{}
	for _, e := range entries {
		want := m[e.step]
		if want == nil || !want.runs || e.attempt > want.Does.attempts() {
			p.add("attempt %d of %s must not run", e.attempt, e.step)
			continue
		}
		if e.event == started && seen[e] {
			repeats++
		}
		seen[e] = true
		for _, need := range want.after {
			if e.event == started && need.runs && !seen[entry{ended, id, need.Name, need.Does.attempts()}] {
				p.add("%s started before %s had ended", e.step, need.Name)
			}
		}
	}
	for name, want := range m {
		for attempt := 1; want.runs && attempt <= want.Does.attempts(); attempt++ {
			if !seen[entry{ended, id, name, attempt}] {
				p.add("attempt %d of %s did not run to its end", attempt, name)
			}
		}
	}
	return p, repeats
}

// checkOutcome checks the stored states, results and cause.
func (m model) checkOutcome(got outcome) (p problems) {
	counts := map[string]int{}
	for _, s := range got.steps {
		want := m[s.Name]
		switch {
		case want == nil:
			p.add("%s must not exist", s.Name)
		case string(s.State) != want.state():
			p.add("%s is %s (%s %s), want %s", s.Name, s.State, s.Reason, s.Error, want.state())
		case want.succeeds() && string(s.Result) != strconv.Quote(s.Name):
			p.add("%s has the result %s", s.Name, s.Result)
		}
		counts[string(s.State)]++
	}
	if c := got.Counts; len(got.steps) != len(m) || c.Total != len(m) ||
		c.Succeeded != counts["succeeded"] || c.Failed != counts["failed"] || c.Skipped != counts["skipped"] {
		p.add("the model has %d steps, the list %v and the status %+v", len(m), counts, c)
	}
	cause := m[got.FailedStep]
	switch {
	case !m.fails() && got.State != consumer.WorkflowSucceeded, m.fails() && got.State != consumer.WorkflowFailed:
		p.add("the workflow is %s (%s)", got.State, got.Error)
	case m.fails() && (cause == nil || !cause.runs || cause.succeeds() || got.Error == ""):
		p.add("the cause is step %q: %q", got.FailedStep, got.Error)
	}
	return p
}
