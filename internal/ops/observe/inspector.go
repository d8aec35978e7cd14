package observe

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// NewInspector returns an Inspector of all usable processes that runs the operations of this
// package, so it gives the same answers as the commands. Closing it closes the Service.
func NewInspector(s *wiring.Service) *processes.Inspector {
	cfg := s.Config()
	var specs []processes.Spec
	for _, process := range cfg.Processes {
		if errs, _ := cfg.Select([]string{process.Name}); len(errs) == 0 {
			specs = append(specs, process.Spec)
		}
	}
	return processes.NewInspector(specs, inspected{s})
}

// inspected is a Service that an Inspector owns.
type inspected struct{ service *wiring.Service }

func (i inspected) Close() { i.service.Close() }

func (i inspected) Stats(ctx context.Context, process string) (core.QueueStats, error) {
	return i.service.Queues.Stats(ctx, process)
}

func (i inspected) SetPaused(ctx context.Context, process string, paused bool) error {
	change := i.service.Fleet.Resume
	if paused {
		change = i.service.Fleet.Pause
	}
	_, err := change(ctx, process)
	return err
}

func (i inspected) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	dead, err := manage.OpenDeadLetters(ctx, i.service, process)
	if err != nil {
		return nil, err
	}
	return dead.Store, nil
}
