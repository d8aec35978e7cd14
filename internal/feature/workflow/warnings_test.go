package workflow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestAStepThatRunsAfterARejectionGetsAWarning(t *testing.T) {
	t.Parallel()
	w, _ := open(t, state.NewMemoryBackend())
	f := &flow{T: t, w: w}
	var start string
	for i := range 70 {
		start += fmt.Sprintf("other%d signal=0; ", i)
	}
	start += "approve signal=0; decline <approve fallback; "
	for graph, warns := range map[string]bool{
		"log <approve always; ship <log; mail <ship":                       true,
		"ship <log; log <approve,decline always":                           true,
		"log <approve always; ship <log,approve first":                     true,
		"log <approve always; ship <log,other1 first":                      true,
		"log <approve always; ship <log,approve":                           false,
		"log <approve always; pack <approve; ship <log,pack":               false,
		"log <approve always; tidy <log always":                            false,
		"log <approve always; mail <log,decline":                           false,
		"ship <approve; close <ship,decline always; archive <close":        false,
		"remind <approve failed; log <remind always; archive <log":         false,
		"ship <approve; end <ship,decline any; log <end always; tidy <log": false,
	} {
		var want []string
		if warns {
			want = []string{rejectionWarning("ship", "log", "approve", "approve")}
		}
		if strings.HasSuffix(graph, "first") {
			want = []string{raceWarning("ship", "log", "approve")}
		}
		equal(t, graph, Warnings(f.parse(strings.Split(start+graph, "; ")...)), want)
	}
	for _, graph := range []string{
		"pack <approve; note <pack always; log <note always; ship <log",
		"job; pack <approve,job first; log <pack always; ship <log",
		"job; pack <approve,job first; log <approve,job always; ship <log",
	} {
		want := []string{rejectionWarning("ship", "log", "approve", "pack")}
		equal(t, graph, Warnings(f.parse(strings.Split(start+graph, "; ")...)), want)
		equal(t, graph+" as advised", len(Warnings(f.parse(strings.Split(start+graph+",pack", "; ")...))), 0)
	}
}

func TestWarningsDoNotFloodTheLog(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		graph := func(last string) []Step {
			log := newStep("log", "approve")
			log.When = model.WhenAlways
			return []Step{{Name: "approve", Signal: &Wait{}}, log, newStep(last, "log")}
		}
		lines := func() int { return r.Log.Count("workflow.ignores_rejection") }
		r.submit("a", graph("ship")...)
		r.submit("b", graph("ship")...)
		equal(t, "lines about one graph", lines(), 1)
		for i := range 2 * warn.MaxLines {
			r.submit(fmt.Sprint("w", i), graph(fmt.Sprint("ship-", i))...)
		}
		equal(t, "lines about many graphs", lines(), warn.MaxLines)
		sim.Advance(warn.Interval)
		r.submit("c", newStep("parent"))
		testenv.Must(t, r.startStep().Add(r.ctx, graph("ship")))
		equal(t, "lines after an addition in the next period", lines(), warn.MaxLines+1)
	})
}

func TestAnAddedSignalStepGetsTheWarningOfItsParent(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		log := newStep("log", "check")
		log.When = model.WhenAlways
		r.submit("a", newStep("check"), log, newStep("ship", "log"))
		check := r.startStep()
		testenv.Must(t, check.Add(r.ctx, []Step{newStep("score")}))
		equal(t, "lines without a signal step", r.Log.Count("workflow.ignores_rejection"), 0)
		testenv.Must(t, check.Add(r.ctx, []Step{{Name: "review", Signal: &Wait{}}}))
		equal(t, "lines", r.Log.Count("workflow.ignores_rejection", "ship", "check"), 1)
	})
}

func TestAnAddedFallbackThatHidesARejectionGetsAWarning(t *testing.T) {
	review := Step{Name: "review", Signal: &Wait{}}
	deputy := Step{Name: "deputy", Signal: &Wait{}, Needs: []string{"review"}, When: model.WhenFallback}
	decline := func(need string) Step {
		step := newStep("decline", need)
		step.When = model.WhenFallback
		return step
	}
	for name, c := range map[string]struct {
		submitted, added []Step
		lines            int
	}{
		"an added fallback":        {added: []Step{review, decline("review")}, lines: 1},
		"a second approver":        {added: []Step{review, deputy}},
		"the fallback of a job":    {added: []Step{review, newStep("score"), decline("score")}},
		"a fallback of the parent": {submitted: []Step{decline("check")}, added: []Step{review}},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.submit("a", append(c.submitted, newStep("check"), newStep("ship", "check"))...)
				testenv.Must(t, r.startStep().Add(r.ctx, c.added))
				equal(t, "lines", r.Log.Count("workflow.ignores_rejection"), c.lines)
			})
		})
	}
}
