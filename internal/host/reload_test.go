//go:build unix

package host

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

func TestReloadRestartsChildrenThatCouldPublishToAnOldQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openOn(t, drivertest.NewMemory(drivertest.Shape{}).Open())
		s.Runner.goRegistry = core.NewRegistry()
		if err := s.Runner.goRegistry.Handle("go", func(context.Context, *core.Job) error { return nil }); err != nil {
			t.Fatal(err)
		}
		isolated := s.Config().Process("a")
		isolated.Isolation = supervision.IsolationOS
		host, err := s.Runner.NewHost(s.Config().Processes, RunOptions{Child: func(processes.Spec, int, []byte) (processes.Launcher, error) {
			return nil, errors.New("this test starts no child")
		}})
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { _ = host.Run(t.Context()) })
		for _, step := range []struct {
			queue string
			want  []string
		}{{"b", nil}, {"other", []string{"a", "b"}}, {"other", nil}} {
			synctest.Wait()
			cfg, b := *s.Config(), *s.Config().Process("b")
			b.Queue, cfg.Processes = step.queue, []*config.Process{isolated, &b}
			next, err := host.PrepareReload(&cfg, cfg.Processes)
			if err != nil {
				t.Fatal(err)
			}
			if changes, err := next.Apply(t.Context()); err != nil || !slices.Equal(changes.Restarted, step.want) {
				t.Errorf("queue %s: restarted %q, want %q (error %v)", step.queue, changes.Restarted, step.want, err)
			}
		}
	})
}
