package tracking

import (
	"context"
	"time"
)

const (
	sweepInterval = 500 * time.Millisecond
	sweepBatch    = 512

	// A tracker that has written nothing for idleAfter sends fewer commands, which hosted plans bill.
	idleAfter         = 5 * time.Second
	idleSweepInterval = 2 * sweepInterval
	// It then looks for new processes, and at least so often for free memory.
	idleCheckInterval = 8 * time.Second
	// fillRate is the assumed speed at which other programs fill the store, in bytes a second.
	fillRate = 8 << 20
)

// sweeper has the times of the sweep loop.
type sweeper struct {
	activeAt, sweptAt, checkedAt, listedAt time.Time
}

// sweep promotes, recovers and deletes records. After an error they are still due, so a later
// sweep handles them.
func (t *Tracker) sweep(s *sweeper) {
	now := time.Now()
	if t.wrote.Swap(false) {
		s.activeAt = now
	}
	active := now.Sub(s.activeAt) < idleAfter
	scanDue := t.hasScanDue(now)
	if !active && !scanDue && now.Sub(s.sweptAt) < idleSweepInterval {
		return
	}
	s.sweptAt = now

	untilFull := time.Duration(t.space.headroom.Load()/fillRate) * time.Second
	if active || now.Sub(s.checkedAt) >= min(max(untilFull, 2*idleSweepInterval), idleCheckInterval) {
		s.checkedAt = now
		t.makeSpace(t.running)
	}
	found, err := t.sweepDue(now)
	if found {
		s.activeAt = now
	}
	if err == nil {
		t.skipCheck(now)
	}
	if err == nil && (active || scanDue || now.Sub(s.listedAt) >= idleCheckInterval) {
		s.listedAt = now
		t.expireRecords(now)
	}
}

// sweepDue handles the records whose delay, lease or time as a marker has ended.
func (t *Tracker) sweepDue(now time.Time) (found bool, err error) {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	for more := true; more && err == nil; {
		var n int
		n, err = t.sweepBatch(t.running, now)
		found, more = found || n > 0, n == sweepBatch
	}
	return found, err
}

func (t *Tracker) sweepBatch(ctx context.Context, now time.Time) (int, error) {
	t.hasSwept.Store(true)
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ids, err := t.store.Due(ctx, now, sweepBatch)
	if err != nil {
		return 0, err
	}
	return len(ids), t.store.modify(ctx, ids, func(n *entry) {
		// The store has listed the id as due, even if none of its records has a due time.
		n.hadDue = true
		for _, e := range n.records {
			t.options.expire(e, now)
		}
	})
}

func (t *Tracker) hasScanDue(now time.Time) bool {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	for _, scan := range t.scans {
		if !scan.resumeAt.After(now) {
			return true
		}
	}
	return false
}
