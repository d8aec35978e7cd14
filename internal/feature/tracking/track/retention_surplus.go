package track

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// This file applies Options.MaxComplete. The complete records of a process beyond that limit are its surplus.
// Its superseded records have the same limit and a simpler pass, in retention_superseded.go.
//
// The records that ended first should go first, but a store lists records only in the order of their publishes. The two
// orders differ for a job that ran long or was delayed: it is among the oldest as soon as it ends, and deleting it would
// take its result away at once. Such a record is called late. So a pass has two sweeps, both from the oldest record:
//
//  1. The first deletes the surplus, but keeps the late records. A record is late if it ended more than surplusRetention
//     after the oldest records within the limit.
//  2. The second deletes the late records as well, as far as they exceed a tenth of the limit.
//
// Neither deletes a record within surplusRetention of its end. A pass can span several rounds of maintenance, and
// several hosts can make one at the same time.

const (
	// surplusRetention lets a caller read its job's result before the record goes.
	surplusRetention = 10 * time.Second
	// surplusInterval is the time from the start of one pass to that of the next.
	surplusInterval = surplusRetention / 2
	// surplusTime is how long a round of maintenance starts further batches.
	surplusTime = time.Second
	// maxSurplusOffset is the most records that a query passes over.
	maxSurplusOffset = 100_000
)

// surplusPass is the progress of one process's pass.
type surplusPass struct {
	beganAt time.Time
	// mustRepeat means that the next pass is needed even if no job ends.
	mustRepeat bool

	// The sweep in progress has left records to visit, after the sequence number in after.
	left, after int64
	// It keeps the records that have ended since keepFrom.
	keepFrom time.Time
	// It stops once the surplus has fallen to tolerated: 0 in the first sweep, and maxLate in the second.
	tolerated int64
}

// isDue spares an idle tracker the counting.
func (p *surplusPass) isDue(now, activeAt time.Time) bool {
	mayHaveSurplus := p.mustRepeat || activeAt.After(p.beganAt)
	return p.left == 0 && mayHaveSurplus && now.Sub(p.beganAt) >= surplusInterval
}

// maxLate is the number of late records that may stay beyond the limit.
func (rt *Retention) maxLate() int64 { return int64(rt.options.MaxComplete / 10) }

// expireSurplus continues the passes of the processes that this tracker's workers run. activeAt is the time of its
// latest write.
func (rt *Retention) expireSurplus(ctx context.Context, now, activeAt time.Time) {
	processes := rt.recorder.hostedProcesses()
	rt.mu.Lock()
	defer rt.mu.Unlock()
	// The processes are in random order, so each gets its share of the time.
	deadline := time.Now().Add(surplusTime)
	mayExceed := rt.limitCheck(ctx, processes)
	for _, process := range processes {
		rt.continuePass(ctx, process, mayExceed, now, activeAt, deadline)
		rt.expireSuperseded(ctx, process, mayExceed, now, activeAt, deadline)
	}
}

// limitCheck returns a function that is false if none of the processes has a surplus in a state. Its first call counts
// all their records together, which in a quiet service spares each pass its own count.
func (rt *Retention) limitCheck(ctx context.Context, processes []string) (mayExceed func(tracking.State) bool) {
	filter := recordstore.Filter{States: []string{string(tracking.StateComplete), string(tracking.StateDiscarded)}}
	if len(processes) == 1 {
		filter.Process = processes[0]
	}
	var counts map[string]int64
	var err error
	return func(state tracking.State) bool {
		if counts == nil && err == nil {
			limited, cancel := context.WithTimeout(ctx, storeTimeout)
			defer cancel()
			counts, err = rt.store.Counts(limited, filter)
		}
		return err != nil || counts[string(state)] > int64(rt.options.MaxComplete)
	}
}

// continuePass works until the deadline. After an error, the next round continues.
func (rt *Retention) continuePass(ctx context.Context, process string, mayExceed func(tracking.State) bool, now, activeAt, deadline time.Time) {
	pass := rt.surplus[process]
	var err error
	if pass.isDue(now, activeAt) {
		pass = surplusPass{beganAt: now}
		if mayExceed(tracking.StateComplete) {
			err = rt.beginFirstSweep(ctx, process, &pass)
		}
		pass.mustRepeat = err != nil || rt.needsAnotherPass(pass.left, now.Sub(activeAt))
	}
	for err == nil && pass.left > 0 && time.Now().Before(deadline) {
		err = rt.deleteBatch(ctx, process, &pass, now)
		isSecondSweepAhead := pass.tolerated < rt.maxLate() // It raises tolerated to maxLate. If that is 0, there is none.
		if pass.left == 0 && isSecondSweepAhead {
			err = rt.beginSecondSweep(ctx, process, &pass, now)
		}
	}
	rt.surplus[process] = pass
}

// needsAnotherPass reports whether a pass that begins with a surplus may leave records for the next one to delete.
// A surplus up to maxLate is no reason by itself. Late records stay while nothing else ends, so an idle tracker
// would count them forever.
func (rt *Retention) needsAnotherPass(surplus int64, idleFor time.Duration) bool {
	mayBeTooYoungToDelete := surplus > 0 && idleFor <= surplusRetention
	return surplus > rt.maxLate() || mayBeTooYoungToDelete
}

func (rt *Retention) beginFirstSweep(ctx context.Context, process string, pass *surplusPass) error {
	surplus, err := rt.countSurplus(ctx, process, tracking.StateComplete)
	if err != nil || surplus == 0 {
		return err
	}
	// After a limit has been lowered, the offset could be too large for one call. The second sweep then deletes the rest.
	surplus = min(surplus, maxSurplusOffset)
	firstEnd, err := rt.firstEndAfter(ctx, process, surplus, pass.beganAt)
	if err != nil {
		return err
	}
	pass.left = surplus
	// Jobs that run side by side end in any order, and none of them is late.
	pass.keepFrom = firstEnd.Add(surplusRetention)
	if rt.maxLate() == 0 { // No late record may stay and no second sweep follows, so this sweep deletes them too.
		pass.keepFrom = pass.beganAt
	}
	return nil
}

// firstEndAfter returns when the oldest records after the surplus have ended, or now if that is earlier. It takes the
// earliest of several, because one may be late itself.
func (rt *Retention) firstEndAfter(ctx context.Context, process string, surplus int64, now time.Time) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	listed, err := rt.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateComplete, Ascending: true, Offset: int(surplus), Limit: sampleSize}, 0)
	if err != nil {
		return now, err
	}
	records, err := rt.store.load(ctx, keysOf(listed))
	firstEnd := now
	for _, r := range records {
		if r.State == jobrecord.StateComplete && r.FinishedAt.Before(firstEnd) {
			firstEnd = r.FinishedAt
		}
	}
	return firstEnd, err
}

func (rt *Retention) beginSecondSweep(ctx context.Context, process string, pass *surplusPass, now time.Time) error {
	surplus, err := rt.countSurplus(ctx, process, tracking.StateComplete)
	pass.tolerated = rt.maxLate()
	pass.left = max(surplus-pass.tolerated, 0)
	pass.after = 0
	pass.keepFrom = now
	return err
}

func (rt *Retention) countSurplus(ctx context.Context, process string, state tracking.State) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	counts, err := rt.store.Counts(ctx, recordstore.Filter{Process: process, States: []string{string(state)}})
	return max(counts[string(state)]-int64(rt.options.MaxComplete), 0), err
}

// deleteBatch is one step of a sweep. It counts after it has listed, so whatever another host deletes meanwhile makes this
// one delete fewer records, and never more.
func (rt *Retention) deleteBatch(ctx context.Context, process string, pass *surplusPass, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	limit := int64(dueBatch)
	if rt.store.Database() != nil {
		limit = expireBatch
	}
	oldest, err := rt.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateComplete, Ascending: true, Limit: int(min(pass.left, limit))}, pass.after)
	if err != nil {
		return err
	}
	surplus, err := rt.countSurplus(ctx, process, tracking.StateComplete)
	if err != nil {
		return err
	}
	excess := max(surplus-pass.tolerated, 0)
	oldest = oldest[:min(int64(len(oldest)), excess)]
	if len(oldest) == 0 {
		pass.left = 0
		return nil
	}
	// expireEarly takes an age, not a time. This age keeps what has ended since keepFrom or within surplusRetention.
	retention := max(surplusRetention, now.Sub(pass.keepFrom))
	err = rt.expireEarly(ctx, retentionScan{process: process, state: tracking.StateComplete, retention: retention}, oldest, now)
	if err != nil {
		return err
	}
	pass.after = oldest[len(oldest)-1].Seq
	pass.left -= int64(len(oldest))
	return nil
}

// expireEarly applies a short retention to consecutive complete records.
func (rt *Retention) expireEarly(ctx context.Context, scan retentionScan, records []recordstore.Listed, now time.Time) (err error) {
	progress := scanState{after: records[0].Seq - 1, through: records[len(records)-1].Seq}
	if rt.store.Database() != nil {
		for last := false; !last && err == nil; {
			last, err = rt.expireInDatabase(ctx, scan, &progress, now)
		}
		return err
	}
	for part := range slices.Chunk(records, loadBatch(&rt.options)) {
		_, err = rt.expireEach(ctx, scan, &progress, now, part)
		if err != nil {
			return err
		}
	}
	return nil
}
