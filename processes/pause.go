package processes

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// pauseNoticeTimeout is how long Pause and Resume wait for the broker to notify the process, which
// usually takes milliseconds.
const pauseNoticeTimeout = time.Second

// Pause stops a process from fetching. Running jobs finish or yield, and the process stays ready. If
// the driver is a core.QueuePauser, the queue is paused for all hosts; otherwise only for this
// one. Pause waits up to a second for Status to show the change.
func (m *Manager) Pause(ctx context.Context, name string) error { return m.setPaused(ctx, name, true) }

// Resume undoes Pause. It does not lift an Override.
func (m *Manager) Resume(ctx context.Context, name string) error {
	return m.setPaused(ctx, name, false)
}

// SetWorkerPause pauses or resumes a process for its resident workers, independently of Pause and of an
// Override. It lasts until the process restarts. An unknown name is ignored.
func (m *Manager) SetWorkerPause(name string, paused bool) {
	p, err := m.find(name)
	if err != nil {
		return
	}
	p.mu.Lock()
	before := p.workerPause
	p.workerPause = paused
	p.mu.Unlock()
	if paused == before {
		return
	}
	p.logger.Info("worker.pause_changed", "paused", paused)
	for _, r := range p.replicas {
		r.applyControls()
	}
}

func (m *Manager) setPaused(ctx context.Context, name string, paused bool) error {
	p, err := m.find(name)
	if err != nil {
		return err
	}
	shared, err := p.pauseQueue(ctx, paused)
	if err != nil {
		return err
	}
	if shared {
		p.awaitPaused(ctx, paused)
	} else {
		p.setPaused(paused)
	}
	return nil
}

// awaitPaused polls until the process's status reflects the broker's pause state.
func (p *process) awaitPaused(ctx context.Context, paused bool) {
	ctx, cancel := context.WithTimeout(ctx, pauseNoticeTimeout)
	defer cancel()
	tick := time.NewTicker(pauseNoticeTimeout / 100)
	defer tick.Stop()
	for !p.hasEnded() && !p.override().Paused && (p.status().State == supervision.StatePaused) != paused {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pauseQueue sets the queue's pause state at the broker. shared is false if the driver does
// not support that.
func (p *process) pauseQueue(ctx context.Context, paused bool) (shared bool, err error) {
	driver, err := p.driver()
	if err != nil {
		return false, err
	}
	pauser, ok := driver.(core.QueuePauser)
	if !ok {
		return false, nil
	}
	return true, pauser.PauseQueue(ctx, p.binding(0), paused)
}
