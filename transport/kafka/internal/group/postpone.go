package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// With the classic protocol, a partition moves in two rebalances. The first assigns it to nobody, and its owner drains it.
// The second gives it to the new owner, and waits for every member's drain. So one long job would stop all moving
// partitions of the group.
//
// The leader assigns no partition that another member still claims. A member therefore postpones the revocation of a
// partition whose jobs are running: it keeps it, claims it again in each rebalance, and goes on dispatching. When those
// jobs have ended, it starts a rebalance and lets the partition go.

// postponement is the state of a partition that the leader has taken away. source.mu guards it.
type postponement struct {
	awaited int // the records that were in flight when it began, and still are
	until   time.Time
	timer   *time.Timer // starts the rebalance
}

// postponingBalancer is the cooperative sticky balancer for a member that postpones revocations.
type postponingBalancer struct {
	kgo.GroupBalancer
	member *member
}

// ParseSyncAssignment implements kgo.GroupBalancer. It adds the partitions that the member keeps.
func (b postponingBalancer) ParseSyncAssignment(assignment []byte) (map[string][]int32, error) {
	assigned, err := b.GroupBalancer.ParseSyncAssignment(assignment)
	if err != nil {
		return nil, err
	}
	s := b.member.source
	var begun []core.Lane
	s.mu.Lock()
	for p := range b.member.partitionsLocked {
		if slices.Contains(assigned[p.topic], p.number) {
			p.endPostponement()
			continue
		}
		if p.postponed == nil && p.inFlight > 0 && !p.revoking {
			p.postpone()
			begun = append(begun, p.lane)
		}
		if p.postponed != nil && p.postponed.awaited > 0 && time.Now().Before(p.postponed.until) {
			assigned[p.topic] = append(assigned[p.topic], p.number)
		}
	}
	s.mu.Unlock()
	if len(begun) > 0 {
		// Jobs with checkpoints then yield, so that the partition does not wait for their end.
		s.engine.Revoking(begun, time.Now().Add(s.cfg.RebalanceTimeout+s.drainTimeout()))
	}
	return assigned, nil
}

func (p *partition) postpone() {
	limit := p.source.cfg.RebalanceTimeout
	p.postponed = &postponement{awaited: p.inFlight, until: time.Now().Add(limit)}
	p.postponed.timer = time.AfterFunc(limit, p.member.client.ForceRebalance)
}

// countAwaited is called when e is no longer in flight.
func (p *partition) countAwaited(e *entry) {
	if p.postponed == nil || e.dispatchedIn == p.postponed {
		return
	}
	p.postponed.awaited--
	if p.postponed.awaited == 0 {
		p.postponed.timer.Reset(0)
	}
}

func (p *partition) endPostponement() {
	if p.postponed != nil {
		p.postponed.timer.Stop()
		p.postponed = nil
	}
}
