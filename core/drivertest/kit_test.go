package drivertest

import (
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
)

// memoryHarness runs the suite on a Memory under synctest.
type memoryHarness struct {
	m      *Memory
	wrap   func(d *MemoryDriver) core.Driver // optional decorator
	queues atomic.Int64
	thaw   chan struct{}
}

func newMemoryHarness(shape Shape) *memoryHarness { return &memoryHarness{m: NewMemory(shape)} }

// wrapped pairs a possibly decorated driver with its MemoryDriver.
type wrapped struct {
	core.Driver
	d *MemoryDriver
}

// inspecting adds core.Inspector to wrapped.
type inspecting struct {
	wrapped
	core.Inspector
}

var (
	_ Harness     = (*memoryHarness)(nil)
	_ Cutter      = (*memoryHarness)(nil)
	_ Outage      = (*memoryHarness)(nil)
	_ Expirer     = (*memoryHarness)(nil)
	_ ReplyLoser  = (*memoryHarness)(nil)
	_ bubbler     = (*memoryHarness)(nil)
	_ core.Driver = wrapped{}
)

func (h *memoryHarness) Bubble(t *testing.T, test func(t *testing.T, h Harness)) {
	synctest.Test(t, func(t *testing.T) { test(t, newMemoryHarness(h.m.shape)) })
}

func (h *memoryHarness) Binding(testing.TB) core.Binding {
	return core.Binding{Queue: fmt.Sprintf("kit-%d", h.queues.Add(1))}
}

func (h *memoryHarness) Open(testing.TB) core.Driver {
	d := h.m.Open()
	var driver core.Driver = d
	if h.wrap != nil {
		driver = h.wrap(d)
	}
	return inspecting{wrapped{driver, d}, d}
}

func (h *memoryHarness) Crash(_ testing.TB, d core.Driver)      { memoryOf(d).Crash() }
func (h *memoryHarness) Cut(_ testing.TB, d core.Driver)        { memoryOf(d).Cut() }
func (h *memoryHarness) Expire(_ testing.TB, d core.Driver)     { memoryOf(d).Expire() }
func (h *memoryHarness) Down(testing.TB, core.Driver)           { h.m.Down() }
func (h *memoryHarness) Up(testing.TB, core.Driver)             { h.m.Up() }
func (h *memoryHarness) Held(_ testing.TB, b core.Binding) Held { return h.m.Held(b.Queue) }

func (h *memoryHarness) Freeze(testing.TB, core.Driver) {
	h.thaw = make(chan struct{})
	h.m.Inject(Fault{Op: OpPublish, Hold: h.thaw})
}

func (h *memoryHarness) Thaw(testing.TB, core.Driver) { close(h.thaw) }

func (h *memoryHarness) LoseReply(testing.TB, core.Driver) {
	h.m.Inject(Fault{Op: OpSettle, Times: 3, LoseReply: true})
}

func (h *memoryHarness) Limits() Limits {
	// On the virtual clock, a wait of exactly the recovery time would tie with the redelivery.
	recovery := h.m.shape.Recovery + h.m.shape.Lease + h.m.shape.Drain + time.Nanosecond
	return Limits{Late: 0, Recovery: recovery, Patience: 20 * time.Second}
}

func memoryOf(d core.Driver) *MemoryDriver { return d.(inspecting).d }

func TestTheBrokerInMemoryKeepsTheContractInEveryShape(t *testing.T) {
	t.Parallel()
	keyed := Republishing()
	keyed.Name = "keyed"
	keyed.Keyed = true
	for _, shape := range append(Shapes(), keyed) {
		t.Run(shape.Name, func(t *testing.T) {
			t.Parallel()
			Run(t, newMemoryHarness(shape))
		})
	}
}

func TestEveryCapabilityHasACase(t *testing.T) {
	t.Parallel()
	exercised := map[string]bool{"Notes": true, "NoPrefetch": true} // see Powers.Claims
	for _, c := range allCases() {
		for _, name := range c.Exercises {
			exercised[name] = true
		}
	}
	powers := reflect.TypeFor[core.Capabilities]()
	for i := range powers.NumField() {
		if name := powers.Field(i).Name; !exercised[name] {
			t.Errorf("core.Capabilities.%s can be claimed, but no case exercises it", name)
		}
	}
	for _, name := range []string{"Isolator", "Extender", "LanePauser", "Inspector"} {
		if !exercised[name] {
			t.Errorf("core.%s can be implemented, but no case exercises it", name)
		}
	}
}

func TestCaseNamesAreUnique(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range allCases() {
		if seen[c.Name] {
			t.Errorf("two cases are called %q", c.Name)
		}
		seen[c.Name] = true
	}
}

func TestClaimsListsDeclaredFeatures(t *testing.T) {
	t.Parallel()
	claims := powers{Capabilities: core.Capabilities{Delay: core.SupportWeaker, Lanes: true}, Isolator: true}.Claims()
	if want := []string{"Delay", "Isolator", "Lanes"}; !slices.Equal(claims, want) {
		t.Errorf("claims are %v, want %v", claims, want)
	}
}
