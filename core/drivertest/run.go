package drivertest

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

// testCase is one conformance test. Names are stable across releases, so callers can select or
// skip cases by Name.
type testCase struct {
	Name string
	// Exercises lists the core.Capabilities fields and optional interfaces that the case
	// covers.
	Exercises []string
	// needs reports whether the case applies; nil = always.
	needs func(p powers) bool
	run   func(k *kit)
}

// powers describes the features of a driver and its harness.
type powers struct {
	core.Capabilities
	Isolator, Extender, LanePauser, Inspector bool
	Harness                                   Harness
	Limits                                    Limits
}

// allCases returns all conformance cases, grouped by topic.
func allCases() []testCase {
	return slices.Concat(
		receiveCases(), settleCases(), outcomeCases(), delayCases(),
		crashCases(), stopCases(), flowCases(), laneCases(), publishCases(), keyCases(), fairCases(), checkpointCases(),
	)
}

// Run runs the applicable cases as parallel subtests. It fails if the driver declares a
// feature that none of them covers.
func Run(t *testing.T, h Harness) {
	var powers powers
	bubble(t, h, func(t *testing.T, h Harness) { powers = probe(t, h) })
	exercised := map[string]bool{}
	for _, c := range allCases() {
		if !c.Applies(powers) {
			t.Logf("does not apply: %s", c.Name)
			continue
		}
		for _, name := range c.Exercises {
			exercised[name] = true
		}
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			bubble(t, h, func(t *testing.T, h Harness) { c.Run(t, h) })
		})
	}
	for _, claim := range powers.Claims() {
		if !exercised[claim] {
			t.Errorf("%s is claimed, but no case that applies exercises it", claim)
		}
	}
}

func bubble(t *testing.T, h Harness, test func(t *testing.T, h Harness)) {
	if b, ok := h.(bubbler); ok {
		b.Bubble(t, test)
		return
	}
	test(t, h)
}

// Applies reports whether a driver with the features p must pass the case.
func (c testCase) Applies(p powers) bool { return c.needs == nil || c.needs(p) }

// Run runs the case. It reports failures only through t, which may be a recording fake.
func (c testCase) Run(t testing.TB, h Harness) { c.run(newKit(t, h)) }

// probe opens a source to detect the driver's features.
func probe(t testing.TB, h Harness) powers {
	d := h.Open(t)
	b := bindingOf(t, h)
	s, err := d.OpenSource(t.Context(), b, nopNotices{})
	if err != nil {
		t.Fatalf("open source: %v", err)
	}
	p := powers{Capabilities: s.Capabilities(), Harness: h, Limits: h.Limits()}
	_, p.Isolator = s.(core.Isolator)
	_, p.Extender = s.(core.Extender)
	_, p.LanePauser = s.(core.LanePauser)
	_, p.Inspector = d.(core.Inspector)
	if err := s.Close(context.WithoutCancel(t.Context())); err != nil {
		t.Errorf("close source: %v", err)
	}
	if err := d.Close(context.WithoutCancel(t.Context())); err != nil {
		t.Errorf("close driver: %v", err)
	}
	return p
}

// Claims returns the names of the implemented optional interfaces and the non-zero
// core.Capabilities fields. It omits Notes, which is documentation, and NoPrefetch, which
// constrains only the engine.
func (p powers) Claims() []string {
	claims := map[string]bool{
		"Isolator": p.Isolator, "Extender": p.Extender, "LanePauser": p.LanePauser, "Inspector": p.Inspector,
	}
	v := reflect.ValueOf(p.Capabilities)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name != "Notes" && name != "NoPrefetch" {
			claims[name] = !v.Field(i).IsZero()
		}
	}
	maps.DeleteFunc(claims, func(_ string, claimed bool) bool { return !claimed })
	return slices.Sorted(maps.Keys(claims))
}

// bindingOf completes the harness's binding.
func bindingOf(t testing.TB, h Harness) core.Binding {
	b := h.Binding(t)
	b.Process = "kit"
	b.Concurrency = 4
	b.Priority = core.PriorityNone
	b.Ordering = cmp.Or(b.Ordering, core.OrderingNone)
	b.Logger = slog.New(slog.NewTextHandler(logWriter{t}, nil))
	return b
}

// logWriter sends a driver's log to the test's.
type logWriter struct{ t testing.TB }

func (w logWriter) Write(line []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(line)))
	return len(line), nil
}

// nopNotices ignores notices and reports revoked lanes as drained immediately.
type nopNotices struct{}

func (nopNotices) State(core.Status) {}
func (nopNotices) Event(*core.Event) {}
func (nopNotices) Revoking([]core.Lane, time.Time) <-chan struct{} {
	drained := make(chan struct{})
	close(drained)
	return drained
}

// harnessIs reports whether the harness implements the optional interface T.
func harnessIs[T any](p powers) bool {
	_, ok := p.Harness.(T)
	return ok
}
