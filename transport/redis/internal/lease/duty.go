package lease

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/rota"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// longestRest limits how long a source leaves a job to the others.
const longestRest = 200 * time.Millisecond

// Duty applies package rota to the events that the server reports to every source of a queue. It is safe for concurrent use.
type Duty struct {
	rota rota.Rota
	// isUsed asks FollowPlace for the source's place. It has capacity 1.
	isUsed chan struct{}
}

// Rest returns how long to leave a step that needs no free slot to the other sources. The step is due after dueIn.
func (d *Duty) Rest(dueIn time.Duration) time.Duration {
	notify.Wake(d.isUsed)
	return d.rota.Rest(dueIn, longestRest)
}

// RestBeforeClaim is Rest for a claim, which the sources on duty may have no slot for.
func (d *Duty) RestBeforeClaim() time.Duration {
	rest := d.Rest(0)
	return min(rest, d.rota.Answer(0, longestRest))
}

// NoteClaim takes the result of each claim.
func (d *Duty) NoteClaim(hasJobs bool) { d.rota.NoteClaim(hasJobs) }

// FollowPlace keeps the place of Duty current while that is used, until ctx ends. A queue that is idle, or has only
// plain jobs, thus costs no command.
func (m *Manager) FollowPlace(ctx context.Context) {
	for notify.Wait(ctx, m.Duty.isUsed) {
		m.readPlace(ctx)
		wait.Sleep(ctx, m.interval())
		if len(m.Duty.isUsed) == 0 {
			m.Duty.forgetPlace()
		}
	}
}

func (m *Manager) readPlace(ctx context.Context) {
	reply, err := script.Place.Run(ctx, m.q.Client(), []string{m.q.Keys.Leases}, m.Current().ID).Int64Slice()
	if err != nil { // KeepAlive reports an outage.
		m.Duty.forgetPlace()
		return
	}
	m.Duty.rota.Set(int(reply[0]), int(reply[1]), time.UnixMicro(reply[2]))
}

// forgetPlace makes the source answer at once.
func (d *Duty) forgetPlace() { d.rota.Set(0, 0, time.Time{}) }
