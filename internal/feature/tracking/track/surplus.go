package track

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// surplusRetention is the retention of the records beyond Options.MaxComplete. It lets a caller read its job's result.
	surplusRetention = 10 * time.Second
	// surplusInterval is the pause between two passes over them.
	surplusInterval = surplusRetention / 2
	// surplusTime is how long a round of maintenance starts further batches.
	surplusTime = time.Second
	// Records are listed in the order of their publishes, so a long or delayed job is among the oldest as soon as it ends.
	// One such record for each lateShare of the limit may stay beyond it, until the records that have ended before it are gone.
	lateShare = 10
	// maxSurplusOffset is the most records that a query passes over.
	maxSurplusOffset = 100_000
)

// surplusPass goes through the oldest complete records of a process, as far as they exceed Options.MaxComplete.
type surplusPass struct {
	// left is the number of records that it has yet to visit, after the sequence number in after.
	left, after int64

	// lateFrom is the end from which a job counts as late. The pass keeps those jobs.
	lateFrom time.Time
	// allowed is the surplus that the pass leaves.
	allowed int64

	beganAt    time.Time
	hadSurplus bool
}

// isDue spares an idle tracker the counting.
func (p *surplusPass) isDue(now, activeAt time.Time) bool {
	mayHaveSurplus := p.hadSurplus || activeAt.After(p.beganAt)
	return mayHaveSurplus && now.Sub(p.beganAt) >= surplusInterval
}

// expireSurplus applies Options.MaxComplete to the processes that this tracker's workers run. activeAt is the time of its
// latest write. After an error, the next round continues.
func (t *Tracker) expireSurplus(now, activeAt time.Time) {
	t.mu.Lock()
	processes := slices.Collect(maps.Keys(t.hosted))
	t.mu.Unlock()
	t.maintenanceMu.Lock()
	defer t.maintenanceMu.Unlock()
	if t.surplus == nil {
		t.surplus = map[string]surplusPass{}
		t.superseded = map[string]supersededPass{}
	}
	// The processes are in random order, so each gets its share of the time.
	deadline := time.Now().Add(surplusTime)
	for _, process := range processes {
		pass := t.surplus[process]
		var err error
		if pass.left == 0 && pass.isDue(now, activeAt) {
			pass = surplusPass{beganAt: now}
			err = t.beginSurplusPass(process, &pass)
			// Late records stay for as long as nothing else ends, which must not keep an idle tracker counting.
			mayBeYoung := pass.left > 0 && now.Sub(activeAt) <= surplusRetention
			pass.hadSurplus = pass.left > maxLate(&t.options) || mayBeYoung || err != nil
		}
		for err == nil && pass.left > 0 && time.Now().Before(deadline) {
			err = t.surplusStep(process, &pass, now)
			if pass.left == 0 && pass.allowed < maxLate(&t.options) {
				err = t.beginLatePass(process, &pass, now)
			}
		}
		t.surplus[process] = pass
		t.expireSuperseded(process, now, activeAt, deadline)
	}
}

func (t *Tracker) countSurplus(process string, state tracking.State) (int64, error) {
	ctx, cancel := context.WithTimeout(t.running, storeTimeout)
	defer cancel()
	counts, err := t.store.Counts(ctx, recordstore.Filter{Process: process, States: []string{string(state)}})
	return max(counts[string(state)]-int64(t.options.MaxComplete), 0), err
}

// surplusStep handles one batch. It counts after it has listed, so whatever another host deletes meanwhile makes this
// one delete fewer records, and never more.
func (t *Tracker) surplusStep(process string, pass *surplusPass, now time.Time) error {
	ctx, cancel := context.WithTimeout(t.running, storeTimeout)
	defer cancel()
	limit := int64(dueBatch)
	if t.store.Database() != nil {
		limit = expireBatch
	}
	oldest, err := t.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateComplete, Ascending: true, Limit: int(min(pass.left, limit))}, pass.after)
	if err != nil {
		return err
	}
	surplus, err := t.countSurplus(process, tracking.StateComplete)
	if err != nil {
		return err
	}
	oldest = oldest[:min(int64(len(oldest)), max(surplus-pass.allowed, 0))]
	if len(oldest) == 0 {
		pass.left = 0
		return nil
	}
	err = t.expireEarly(ctx, retentionScan{process: process, state: tracking.StateComplete, retention: max(surplusRetention, now.Sub(pass.lateFrom))}, oldest, now)
	if err == nil {
		pass.after = oldest[len(oldest)-1].Seq
		pass.left -= int64(len(oldest))
	}
	return err
}

func maxLate(o *tracking.Options) int64 { return int64(o.MaxComplete / lateShare) }

// beginSurplusPass counts the surplus, and finds out when the oldest records within the limit have ended. It looks at
// several, because one may be late itself.
func (t *Tracker) beginSurplusPass(process string, pass *surplusPass) error {
	surplus, err := t.countSurplus(process, tracking.StateComplete)
	if err != nil || surplus == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(t.running, storeTimeout)
	defer cancel()
	// After a limit has been lowered, the offset could be too large for one call. The second pass then deletes the rest.
	offset := min(int(surplus), maxSurplusOffset)
	listed, err := t.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateComplete, Ascending: true, Offset: offset, Limit: sampleSize}, 0)
	if err != nil {
		return err
	}
	records, err := t.store.load(ctx, keysOf(listed))
	if err != nil {
		return err
	}
	firstEnd := pass.beganAt
	for _, r := range records {
		if r.State == jobrecord.StateComplete && r.FinishedAt.Before(firstEnd) {
			firstEnd = r.FinishedAt
		}
	}
	// Jobs that run side by side end in any order, and none of them is late.
	pass.lateFrom = firstEnd.Add(surplusRetention)
	if maxLate(&t.options) == 0 {
		pass.lateFrom = pass.beganAt
	}
	pass.left = int64(offset)
	return nil
}

// beginLatePass starts again from the oldest record, to delete the late ones that exceed their share.
func (t *Tracker) beginLatePass(process string, pass *surplusPass, now time.Time) error {
	surplus, err := t.countSurplus(process, tracking.StateComplete)
	pass.allowed = maxLate(&t.options)
	pass.left = max(surplus-pass.allowed, 0)
	pass.after = 0
	pass.lateFrom = now
	return err
}

// expireEarly applies a short retention to consecutive complete records.
func (t *Tracker) expireEarly(ctx context.Context, scan retentionScan, records []recordstore.Listed, now time.Time) (err error) {
	progress := scanState{after: records[0].Seq - 1, through: records[len(records)-1].Seq}
	if t.store.Database() != nil {
		for last := false; !last && err == nil; {
			last, err = t.expireInDatabase(ctx, scan, &progress, now)
		}
		return err
	}
	for part := range slices.Chunk(records, loadBatch(&t.options)) {
		_, err = t.expireEach(ctx, scan, &progress, now, part)
		if err != nil {
			return err
		}
	}
	return nil
}
