package processes

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// keepingDriver logs what happens to the subscriptions of its sources.
type keepingDriver struct {
	fakeDriver
	logMu sync.Mutex
	log   []string
}

func (d *keepingDriver) note(event string) {
	d.logMu.Lock()
	defer d.logMu.Unlock()
	d.log = append(d.log, event)
}

// OpenSource fails for the concurrency 13.
func (d *keepingDriver) OpenSource(_ context.Context, b core.Binding, _ core.Notices) (core.Source, error) {
	if b.Concurrency == 13 {
		return nil, core.Setupf("refused")
	}
	d.note("open")
	return keepingSource{driver: d}, nil
}

type keepingSource struct {
	core.Source
	driver *keepingDriver
}

func (s keepingSource) KeepSubscription() func() {
	s.driver.note("keep")
	return func() { s.driver.note("release") }
}

func subscribes(ctx context.Context, e *fakeEngine) error {
	_, err := e.cfg.Driver.OpenSource(ctx, e.cfg.Binding, nil)
	if err != nil {
		return err
	}
	return works(ctx, e)
}

func TestAReloadKeepsASubscriptionOnlyForAnEngineThatTakesIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after Spec
		url           string
		want          []string
	}{
		"another concurrency":    {after: Spec{Concurrency: 2}, want: []string{"open", "keep", "open"}},
		"a start that fails":     {after: Spec{Concurrency: 13}, want: []string{"open", "keep", "release"}},
		"a replica that is gone": {before: Spec{Replicas: 2}, want: []string{"open", "open", "keep", "open"}},
		"another server":         {url: "fake://other", want: []string{"open", "open"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c.before.Name = "a"
				c.after.Name = "a"
				driver := &keepingDriver{}
				h := newHost(t, Options{}, map[string]script{"a": subscribes}, c.before)
				h.opts.Resources = oneDriver{driver}
				stop := h.start(t)
				synctest.Wait()
				endpoints := slices.Clone(h.opts.Endpoints)
				if c.url != "" {
					endpoints[0].URL = c.url
				}
				_, err := h.Reload(Setup{Specs: onFakeTransport([]Spec{c.after}), Endpoints: endpoints})
				synctest.Wait()
				_, hasFailed := errors.AsType[*supervision.StopError](stop())
				if err != nil || hasFailed != (c.after.Concurrency == 13) || !slices.Equal(driver.log, c.want) {
					t.Errorf("got %v, want %v; failed: %t, %v", driver.log, c.want, hasFailed, err)
				}
			})
		})
	}
}
