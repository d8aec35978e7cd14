package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	maintenanceInterval = 500 * time.Millisecond
	dueBatch            = 512

	// A tracker that has written nothing for idleAfter sends fewer commands, which hosted plans bill.
	idleAfter               = 5 * time.Second
	idleMaintenanceInterval = 2 * maintenanceInterval
	// It then looks for new processes, and at least so often for free memory.
	idleCheckInterval = 8 * time.Second
	// activeListInterval is how often a tracker that writes looks for new processes.
	activeListInterval = idleCheckInterval / 4
	// fillRate is the assumed speed at which other programs fill the store, in bytes a second.
	fillRate = 8 << 20
)

// maintenanceTimes has the times at which maintain last did each of its tasks.
type maintenanceTimes struct {
	activeAt, ranAt, checkedAt, listedAt time.Time
}

// maintain is one round of maintenance: it promotes due records, reclaims those whose lease has
// expired, and expires old ones. After an error they are still due, so a later round handles them.
func (t *Tracker) maintain(s *maintenanceTimes) {
	now := time.Now()
	if t.wrote.Swap(false) {
		s.activeAt = now
	}
	active := now.Sub(s.activeAt) < idleAfter
	scanDue := t.hasScanDue(now)
	if !active && !scanDue && now.Sub(s.ranAt) < idleMaintenanceInterval {
		return
	}
	s.ranAt = now

	untilFull := time.Duration(t.space.headroom.Load()/fillRate) * time.Second
	if active || now.Sub(s.checkedAt) >= min(max(untilFull, 2*idleMaintenanceInterval), idleCheckInterval) {
		s.checkedAt = now
		t.makeSpace(t.running)
	}
	found, err := t.handleDue(now)
	if found {
		s.activeAt = now
	}
	if err == nil {
		t.skipCheck(now)
	}
	listInterval := idleCheckInterval
	if active {
		listInterval = min(activeListInterval, t.rules.Retention(jobrecord.StateComplete))
	}
	if err == nil && (scanDue || now.Sub(s.listedAt) >= listInterval) {
		s.listedAt = now
		t.expireRecords(now)
	}
	if err == nil {
		t.expireSurplus(now, s.activeAt)
	}
}

// handleDue handles the records whose delay, lease or time as a marker has ended.
func (t *Tracker) handleDue(now time.Time) (found bool, err error) {
	t.maintenanceMu.Lock()
	defer t.maintenanceMu.Unlock()
	for more := true; more && err == nil; {
		var n int
		n, err = t.handleDueBatch(t.running, now)
		found, more = found || n > 0, n == dueBatch
	}
	return found, err
}

func (t *Tracker) handleDueBatch(ctx context.Context, now time.Time) (int, error) {
	t.hasHandledDue.Store(true)
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	t.contact.Try()
	ids, err := t.store.Due(ctx, now, dueBatch)
	if err != nil {
		return 0, err
	}
	if !t.writes.Down() {
		t.contact.Succeed(heartbeatInterval)
	}
	reachableFor := t.contact.Unbroken(heartbeatInterval)
	return len(ids), t.store.modify(ctx, ids, func(n *jobrecord.Entry) {
		// The store has listed the id as due, even if none of its records has a due time.
		n.HadDue = true
		for _, e := range n.Records {
			t.rules.Expire(e, now, reachableFor)
		}
	})
}

func (t *Tracker) hasScanDue(now time.Time) bool {
	t.maintenanceMu.Lock()
	defer t.maintenanceMu.Unlock()
	for _, scan := range t.scans {
		if !scan.resumeAt.After(now) {
			return true
		}
	}
	return false
}
