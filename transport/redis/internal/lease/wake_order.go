package lease

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/wakeorder"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// maxWakeDelay limits how long a source leaves a job to the other sources.
const maxWakeDelay = 200 * time.Millisecond

// WakeOrder applies package wakeorder to the events that the server reports to every source of a queue. It is safe for
// concurrent use.
type WakeOrder struct {
	order wakeorder.Order
	// isUsed asks TrackPosition to read the source's position. It has capacity 1.
	isUsed chan struct{}
}

// Delay returns how long the source waits before a step that needs no free slot. The step is due after dueIn.
func (w *WakeOrder) Delay(dueIn time.Duration) time.Duration {
	notify.Wake(w.isUsed)
	return w.order.WakeDelay(dueIn, maxWakeDelay)
}

// ClaimDelay returns how long the source waits before a claim. The preferred sources may have no free slot, so a
// promoted source does not wait.
func (w *WakeOrder) ClaimDelay() time.Duration {
	delay := w.Delay(0)
	return min(delay, w.order.ClaimDelay(0, maxWakeDelay))
}

// NoteClaim records whether a claim found jobs. Call it after every claim.
func (w *WakeOrder) NoteClaim(hasJobs bool) { w.order.NoteClaim(hasJobs) }

// SlowDown is for tests. See wakeorder.Order.SlowDown.
func (w *WakeOrder) SlowDown(factor int) { w.order.SlowDown(factor) }

// TrackPosition keeps the source's position in the wake order current, until ctx ends. It reads the position only while
// the order is in use. So a queue that is idle, or has only plain jobs, costs no command.
func (m *Manager) TrackPosition(ctx context.Context) {
	for notify.Wait(ctx, m.WakeOrder.isUsed) {
		m.readPosition(ctx)
		wait.Sleep(ctx, m.interval())
		if len(m.WakeOrder.isUsed) == 0 {
			m.WakeOrder.forgetPosition()
		}
	}
}

func (m *Manager) readPosition(ctx context.Context) {
	reply, err := script.Place.Run(ctx, m.q.Client(), []string{m.q.Keys.Leases}, m.Current().ID).Int64Slice()
	if err != nil { // KeepAlive reports an outage.
		m.WakeOrder.forgetPosition()
		return
	}
	position := int(reply[0])
	sources := int(reply[1])
	serverTime := time.UnixMicro(reply[2])
	m.WakeOrder.order.SetPosition(position, sources, serverTime)
}

// forgetPosition removes the source's delays.
func (w *WakeOrder) forgetPosition() { w.order.SetPosition(0, 0, time.Time{}) }
