package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

const soon = 2 * time.Second

// needsOf lists the needed steps as name=result, or name=state.
func needsOf(ctx context.Context, run *workflow.Run) error {
	var needs []string
	for step, err := range run.Needs(ctx) {
		if err != nil {
			return err
		}
		if step.Result == nil {
			step.Result = json.RawMessage(step.State)
		}
		needs = append(needs, step.Name+"="+strings.Trim(string(step.Result), `"`))
	}
	return consumer.SetResult(ctx, strings.Join(needs, " "))
}

func (s *simulation) wantResult(name, want string) {
	s.T.Helper()
	if got := string(s.step(name).Result); got != `"`+want+`"` {
		s.T.Errorf("the result of %s is %s, want %q", name, got, want)
	}
}

func TestGraphs(t *testing.T) {
	simulate(t, "a diamond across brokers", "", func(t *testing.T, s *simulation) {
		s.custom = needsOf
		s.work()
		s.work()
		s.submit("d custom <b,c", "a ok", "b slow <a", "c ok <a q")
		if status := s.after(soon, model.Running, "a b c"); status.Counts != (model.Counts{Total: 4, Waiting: 1, Running: 1, Succeeded: 2}) {
			t.Errorf("got %+v", status.Counts)
		}
		s.after(10*time.Second, model.Succeeded, "d")
		s.wantResult("d", "b=b c=c")
		if record, err := s.jobs.Get(t.Context(), s.step("b").JobID); err != nil || string(record.Result) != `"b"` {
			t.Errorf("tracking has %+v: %v", record, err)
		}
	})
	simulate(t, "an empty batch", "", func(_ *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Add(ctx, nil) }
		s.work()
		s.submit("split custom", "callback ok <split", "alert ok <split failed", "page ok <alert")
		s.after(soon, model.Succeeded, "callback split")
		s.wantStates(model.StepSkipped, "alert", "page")
	})
	simulate(t, "no steps", "", func(_ *testing.T, s *simulation) {
		s.submit()
		s.after(0, model.Succeeded, "")
	})
	simulate(t, "the same id again", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a ok")
		if _, created, err := s.workflows.Submitter.Submit(t.Context(), workflow.Definition{ID: "w", Steps: s.steps("a ok")}); created || err != nil {
			t.Errorf("created: %t, %v", created, err)
		}
		s.after(soon, model.Succeeded, "a")
	})
	simulate(t, "a failing chain inside a batch", "", func(t *testing.T, s *simulation) {
		s.custom = needsOf
		s.work()
		s.submit("a1 ok", "a2 fail <a1", "a3 ok <a2", "b1 slow", "b2 ok <b1", "done ok <a3,b2", "alert custom <a3,b2 failed", "clean ok <done always")
		s.after(soon, model.Running, "a1 a2 b1") // cleanup waits for the other chain
		status := s.after(10*time.Second, model.Failed, "alert b2 clean")
		if status.FailedStep != "a2" || status.Error != `step "a2" failed: injected` || len(s.p.Held("p").Dead) != 1 {
			t.Errorf("got %+v", status)
		}
		s.wantStates(model.StepSkipped, "a3", "done")
		s.wantResult("alert", "a3=skipped b2=b2")
	})
	simulate(t, "a retry is no failure", "", func(t *testing.T, s *simulation) {
		s.work()
		s.submit("a retry", "b ok <a 5s")
		s.after(soon, model.Running, "a")
		if a := s.step("a"); a.State != model.StepQueued || a.Error != "injected" {
			t.Errorf("got %+v", a)
		}
		s.after(10*time.Second, model.Running, "a")
		s.after(5*time.Second, model.Succeeded, "b")
	})
	simulate(t, "a result that is too large", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, _ *workflow.Run) error {
			return consumer.SetResult(ctx, strings.Repeat("x", workflow.MaxResultSize))
		}
		s.work()
		s.submit("a custom", "b ok <a")
		if status := s.after(soon, model.Failed, "a"); !strings.Contains(status.Error, "the result has 1048578 bytes") {
			t.Errorf("got %+v", status)
		}
	})
	simulate(t, "a job with a step's meta is no step", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, _ *workflow.Run) error {
			testenv.Must(t, core.PublisherFrom(ctx).Publish(ctx, &core.Job{Type: "do.fail", Meta: core.JobFrom(ctx).Meta}))
			time.Sleep(time.Second)
			return nil
		}
		s.work()
		s.submit("a custom")
		s.after(soon, model.Succeeded, "a a")
	})
	spans := tracetest.NewSpanRecorder()
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(spans))
	simulate(t, "one trace", "", func(t *testing.T, s *simulation) {
		spans.Reset() // the full tier runs this once for each store
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Add(ctx, s.steps("c ok q")) }
		s.work()
		s.submit("a ok", "b custom", "d ok <a,b")
		status := s.after(soon, model.Succeeded, "a b c d")
		other := func(span trace.ReadOnlySpan) bool { return span.SpanContext().TraceID().String() != status.TraceID }
		if ended := spans.Ended(); len(ended) != 1+2*4 || slices.ContainsFunc(ended, other) {
			t.Errorf("%d spans, not all in trace %q", len(ended), status.TraceID)
		}
	}, wired.Extra(func(s *wiring.Service) (host.Attachment, error) { return s.Tracing.Attach(provider), nil }))
}

func TestAddedSteps(t *testing.T) {
	simulate(t, "members are added while others finish", "", func(_ *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error {
			_, name := run.Names()
			switch name {
			case "callback":
				return needsOf(ctx, run)
			case "m1":
				err := run.Add(ctx, s.steps("x custom", "y ok <x"))
				time.Sleep(10 * time.Second) // m2 ends at the same moment
				return errors.Join(err, run.Add(ctx, s.steps("z ok <y,m0,m1")))
			}
			return run.Add(ctx, s.steps("deep slow q"))
		}
		s.work()
		s.work()
		s.submit("m0 ok", "m1 custom", "m2 slow", "callback custom <m0,m1,m2")
		s.after(soon, model.Running, "m0 m1 m2")
		s.after(10*time.Second, model.Running, "deep x")
		s.after(10*time.Second, model.Succeeded, "callback y z")
		s.wantResult("callback", "m0=m0 m1=succeeded m2=m2 x=succeeded y=y z=z deep=deep")
	})
	simulate(t, "a retry adds nothing twice", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error {
			if core.JobFrom(ctx).Attempt == 1 {
				return errors.Join(run.Add(ctx, s.steps("x ok")), errInjected)
			}
			return run.Add(ctx, s.steps("x fail", "y ok <x"))
		}
		s.work()
		s.submit("a custom")
		s.after(soon, model.Running, "a")
		if status := s.after(10*time.Second, model.Succeeded, "a x y"); status.Counts.Total != 3 || s.step("y").AddedBy != "a" {
			t.Errorf("got %+v", status)
		}
	})
	simulate(t, "a failed one skips the dependants of its parent until a retry", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Add(ctx, s.steps("x fail", "y ok")) }
		s.work()
		s.submit("a custom", "b ok <a")
		s.after(soon, model.Failed, "a x y")
		s.fixed.Store(true)
		testenv.Must(t, s.workflows.Retry(t.Context(), "w"))
		s.after(soon, model.Succeeded, "b x")
	})
	for line, want := range map[string]string{
		"x ok <b":     `step "x": it needs "b", which this step did not add and which has not succeeded`,
		"x ok <other": `step "x": it needs "other", but no step has that name`,
		"b ok":        `step "b": the workflow has a step of that name`,
		"x ok <x":     `step "x": its needs form a cycle`,
	} {
		simulate(t, "refuses "+line, "", func(t *testing.T, s *simulation) {
			s.custom = func(ctx context.Context, run *workflow.Run) error { return run.Add(ctx, s.steps("valid ok", line)) }
			s.work()
			s.submit("a custom", "b ok <a")
			if status := s.after(soon, model.Failed, "a"); !strings.Contains(status.Error, want) || status.Counts.Total != 2 {
				t.Errorf("got %+v", status)
			}
		})
	}
	simulate(t, "the graph folds a fan-out", "", func(t *testing.T, s *simulation) {
		s.custom = func(ctx context.Context, run *workflow.Run) error {
			var lines []string
			for i := range 9 {
				lines = append(lines, fmt.Sprintf("x%d ok", i), fmt.Sprintf("y%d ok <x%d", i, i))
			}
			return run.Add(ctx, s.steps(lines...))
		}
		s.work()
		s.submit("split custom", "mail ok <split", "log ok <split")
		time.Sleep(soon)
		graph, err := s.workflows.Read.Graph(t.Context(), "w")
		testenv.Must(t, err)
		var edges []string
		for _, e := range graph.Edges {
			from, to := graph.Nodes[e.From-1], graph.Nodes[e.To-1]
			edges = append(edges, fmt.Sprintf("%s*%d>%s:%t", from.Name, from.Counts.Succeeded, to.Name, e.Added))
		}
		if want := "y0*9>mail:false y0*9>log:false split*1>x0:true x0*9>y0:false"; strings.Join(edges, " ") != want || len(graph.Nodes) != 5 {
			t.Errorf("got %v, want %s", edges, want)
		}
	})
}
