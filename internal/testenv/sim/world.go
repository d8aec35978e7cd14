// Package sim runs clients and hosts inside a test, with their brokers and stores in memory. Tests
// use it on the virtual clock of testing/synctest, where an hour of leases and timeouts takes
// milliseconds and the load of the machine has no effect.
package sim

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// World has the servers that the programs of one test share. Only the test's goroutine may change
// its fields. A change applies to the programs that are opened afterwards.
type World struct {
	T testing.TB
	// Config is the YAML of every program. A transport's URL is memory://NAME, or keyed://NAME for keyed
	// queues, and its name is that of a broker. The sections state and tracking use State and Records.
	Config   string
	Features []Feature
	// Build creates a program, before its features are attached.
	Build func(*config.Config, host.Options) (*Service, error)

	State   *Store
	Records tracking.Store
	// Log collects the logs of all programs.
	Log Log

	brokers map[string]*drivertest.Memory

	hostsCtx  context.Context // ends at Stop
	stopHosts context.CancelFunc
	hosts     sync.WaitGroup
}

// New returns a world without brokers. Its hosts stop when the test ends.
func New(t testing.TB) *World {
	w := &World{T: t, Build: OpenRoles, State: NewStore(), Records: tracking.NewMemoryStore(), brokers: map[string]*drivertest.Memory{}}
	w.hostsCtx, w.stopHosts = context.WithCancel(t.Context())
	t.Cleanup(func() {
		w.Stop()
		if w.Log.Count("engine.defect") > 0 {
			t.Errorf("an engine has reported a defect:\n%s", &w.Log)
		}
	})
	return w
}

// Run calls test with a new world on the virtual clock, which starts at midnight UTC on 1 January
// 2000. The test fails if a goroutine outlives it.
func Run(t *testing.T, test func(*testing.T, *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, New(t)) })
}

// SkipToPresent advances the virtual clock by 25 years, because jobs from the year 2000 have
// implausible timestamps. Call it before the first program opens.
func SkipToPresent() { time.Sleep(25 * 365 * 24 * time.Hour) }

// Advance moves the virtual clock, and returns when every other goroutine waits.
func Advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// AddBroker creates the broker of the transport with the given name.
func (w *World) AddBroker(transport string, shape drivertest.Shape) *drivertest.Memory {
	w.brokers[transport] = drivertest.NewMemory(shape)
	return w.brokers[transport]
}

// Go calls run in the background until the test ends. run must then return nil.
func (w *World) Go(run func(context.Context) error) {
	done := make(chan error, 1)
	go func() { done <- run(w.T.Context()) }()
	w.T.Cleanup(func() { testenv.Must(w.T, <-done) })
}

// Stop shuts down all hosts and waits for them.
func (w *World) Stop() {
	w.stopHosts()
	w.hosts.Wait()
}
