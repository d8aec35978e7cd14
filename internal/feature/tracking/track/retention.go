package track

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	maintenanceInterval = 500 * time.Millisecond
	// dueInterval is the time between two rounds that call the store, unless a record expires in between.
	dueInterval = 2 * maintenanceInterval
	// publisherDueInterval replaces it in a program that runs no jobs, because the hosts do the same work. It is well
	// below heartbeatInterval, after which a pause counts as an outage and lets no lease expire.
	publisherDueInterval = heartbeatInterval / 2
	dueBatch             = 512

	// A tracker that has written nothing for idleAfter sends fewer commands, which hosted plans bill.
	idleAfter = 5 * time.Second
	// A tracker checks the store's free memory at these intervals, or as soon as that could be used up.
	activeCheckInterval, idleCheckInterval = 2 * time.Second, 8 * time.Second
	// listInterval is how often it looks for new processes. While it writes, it does so five times within the retention.
	listInterval = maxScanPause / 2
	// fillRate is the assumed speed at which other programs fill the store, in bytes a second.
	fillRate = 8 << 20
)

// Retention does what time does to records: it promotes due jobs, ends the leases of silent workers, and deletes
// finished records by their age, their number and the store's free memory.
type Retention struct {
	store    entryStore
	options  tracking.Options
	rules    *jobrecord.Rules
	health   *health
	space    *space
	recorder *Recorder

	// contact follows the rounds of maintenance.
	contact       leasetime.Contact
	hasHandledDue atomic.Bool

	// Only maintain uses these. They are the times at which it last did each of its tasks.
	activeAt, ranAt, checkedAt, dueReadAt, listedAt time.Time

	mu         sync.Mutex // guards the fields below
	scans      map[retentionScan]scanState
	surplus    map[string]surplusPass
	superseded map[string]supersededPass
}

// maintain is one round of maintenance: it promotes due records, reclaims those whose lease has
// expired, and expires old ones. After an error they are still due, so a later round handles them.
func (rt *Retention) maintain(ctx context.Context) {
	now := time.Now()
	if rt.health.needsProbes() { // The watch may have ended before the lookup did.
		rt.recorder.background.keepAwake()
	}
	if rt.space.wrote.Swap(false) {
		rt.activeAt = now
	}
	active := now.Sub(rt.activeAt) < idleAfter
	scanDue := rt.hasScanDue(now)
	if !scanDue && now.Sub(rt.ranAt) < dueInterval {
		return
	}
	rt.ranAt = now

	untilFull := time.Duration(rt.space.headroom.Load()/fillRate) * time.Second
	checkPause := min(max(untilFull, activeCheckInterval), idleCheckInterval)
	if active {
		checkPause = min(untilFull, activeCheckInterval)
	}
	if now.Sub(rt.checkedAt) >= checkPause {
		rt.checkedAt = now
		rt.space.makeSpace(ctx)
	}
	runsNoJobs := len(rt.recorder.hostedProcesses()) == 0
	if runsNoJobs && !scanDue && now.Sub(rt.dueReadAt) < publisherDueInterval {
		return
	}
	rt.dueReadAt = now
	found, err := rt.handleDue(ctx, now)
	if found {
		rt.activeAt = now
	}
	if err == nil {
		rt.health.skipCheck(now)
	}
	listPause := listInterval
	if active {
		listPause = min(listInterval, rt.rules.Retention(jobrecord.StateComplete)/5)
	}
	if err == nil && (scanDue || now.Sub(rt.listedAt) >= listPause) {
		rt.listedAt = now
		rt.expireRecords(ctx, now)
	}
	if err == nil {
		rt.expireSurplus(ctx, now, rt.activeAt)
	}
}

// handleDue handles the records whose delay, lease or time as a marker has ended.
func (rt *Retention) handleDue(ctx context.Context, now time.Time) (found bool, err error) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	for more := true; more && err == nil; {
		var n int
		n, err = rt.handleDueBatch(ctx, now)
		found, more = found || n > 0, n == dueBatch
	}
	return found, err
}

// handleDueOnce is for a command, which ends before its first round of maintenance. Unless a host runs, its due jobs
// would still be recorded as delayed.
func (rt *Retention) handleDueOnce(ctx context.Context, now time.Time) {
	if !rt.hasHandledDue.Swap(true) {
		_, _ = rt.handleDueBatch(ctx, now)
	}
}

func (rt *Retention) handleDueBatch(ctx context.Context, now time.Time) (int, error) {
	rt.hasHandledDue.Store(true)
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	rt.contact.Try()
	ids, err := rt.store.Due(ctx, now, dueBatch)
	if err != nil {
		return 0, err
	}
	if !rt.health.writes.Down() {
		rt.contact.Succeed(heartbeatInterval)
	}
	reachableFor := rt.contact.Unbroken(heartbeatInterval)
	return len(ids), rt.store.modify(ctx, ids, func(n *jobrecord.Entry) {
		// The store has listed the id as due, even if none of its records has a due time.
		n.HadDue = true
		for _, e := range n.Records {
			rt.rules.Expire(e, now, reachableFor)
		}
	})
}

func (rt *Retention) hasScanDue(now time.Time) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	for _, scan := range rt.scans {
		if !scan.resumeAt.After(now) {
			return true
		}
	}
	return false
}
