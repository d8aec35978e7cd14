package processes

import (
	"testing"
	"testing/synctest"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

func TestOverrideIsIndependentOfPauseAndOutlastsRestartsAndReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, Options{}, map[string]script{"a": works, "added": works}, Spec{Name: "a", Replicas: 2})
		h.SetOverrides(map[string]supervision.Override{"a": {Paused: true, Concurrency: 3}, "added": {Paused: true}})
		defer h.start(t)()
		expect := func(step string, err error, name string, state supervision.State, slots int) {
			t.Helper()
			synctest.Wait()
			if s := h.state(name); err != nil || s.State != state || s.Slots != slots {
				t.Errorf("%s: %s is %s with %d slots, want %s with %d; error: %v", step, name, s.State, s.Slots, state, slots, err)
			}
		}
		expect("start", nil, "a", supervision.StatePaused, 6)
		expect("local resume", h.Resume(t.Context(), "a"), "a", supervision.StatePaused, 6)
		expect("restart", h.Restart("a"), "a", supervision.StatePaused, 6)
		_, err := h.Reload(Setup{
			Specs:     []Spec{{Name: "a", Transport: "t", Queue: "q", Replicas: 3}, {Name: "added", Transport: "t", Queue: "q"}},
			Endpoints: h.opts.Endpoints,
		})
		expect("reload", err, "a", supervision.StatePaused, 9)
		expect("reload", err, "added", supervision.StatePaused, 16)
		expect("local pause", h.Pause(t.Context(), "a"), "a", supervision.StatePaused, 9)
		h.SetOverrides(nil)
		expect("reset", nil, "a", supervision.StatePaused, 48)
		expect("reset", nil, "added", supervision.StateRunning, 16)
		expect("local resume", h.Resume(t.Context(), "a"), "a", supervision.StateRunning, 48)
	})
}

func TestChildAppliesAnOverrideBeforeItsFirstJob(t *testing.T) {
	t.Parallel()
	p := newParent(t, "steady")
	p.SetOverrides(map[string]supervision.Override{"p": {Paused: true, Concurrency: 4}})
	p.start(t)
	eventually(t, "the child is paused", func() bool {
		s := p.Status()[0]
		return s.State == supervision.StatePaused && s.Slots == 4 && !s.OverridePending
	})
	p.mu.Lock()
	started := p.relayed[eventkind.Started]
	p.mu.Unlock()
	if started != 0 {
		t.Errorf("%d jobs started in a paused child", started)
	}
	p.SetOverrides(map[string]supervision.Override{"p": {Concurrency: 7}})
	eventually(t, "the child runs and lists its jobs", func() bool {
		s, jobs := p.Status()[0], p.LongestRunning("p")
		return s.Running == 7 && !s.OverridePending && len(jobs) == longestListed && jobs[0].Type == "t"
	})
}
