package tracking

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	// surplusRetention is the retention of the records beyond Options.MaxComplete. It lets a caller read its job's result.
	surplusRetention = 10 * time.Second
	// surplusInterval is the pause between two passes over them.
	surplusInterval = surplusRetention / 2
	// surplusTime is how long a round of maintenance starts further batches.
	surplusTime = time.Second
)

// surplusPass goes through the oldest complete records of a process, as far as they exceed Options.MaxComplete.
type surplusPass struct {
	// left is the number of records that it has yet to visit, after the sequence number in after.
	left, after int64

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
	if t.options.MaxComplete <= 0 {
		return
	}
	t.mu.Lock()
	processes := slices.Collect(maps.Keys(t.hosted))
	t.mu.Unlock()
	t.maintenanceMu.Lock()
	defer t.maintenanceMu.Unlock()
	if t.surplus == nil {
		t.surplus = map[string]surplusPass{}
	}
	// The processes are in random order, so each gets its share of the time.
	deadline := time.Now().Add(surplusTime)
	for _, process := range processes {
		pass := t.surplus[process]
		var err error
		if pass.left == 0 && pass.isDue(now, activeAt) {
			pass = surplusPass{beganAt: now}
			pass.left, err = t.countSurplus(process)
			pass.hadSurplus = pass.left > 0 || err != nil
		}
		for err == nil && pass.left > 0 && time.Now().Before(deadline) {
			err = t.surplusStep(process, &pass, now)
		}
		t.surplus[process] = pass
	}
}

func (t *Tracker) countSurplus(process string) (int64, error) {
	ctx, cancel := context.WithTimeout(t.running, storeTimeout)
	defer cancel()
	counts, err := t.store.Counts(ctx, storage.Filter{Process: process, States: []string{string(StateComplete)}})
	return max(counts[string(StateComplete)]-int64(t.options.MaxComplete), 0), err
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
	oldest, err := t.store.scan(ctx, Query{Process: process, State: StateComplete, Ascending: true, Limit: int(min(pass.left, limit))}, pass.after)
	if err != nil {
		return err
	}
	surplus, err := t.countSurplus(process)
	if err != nil {
		return err
	}
	oldest = oldest[:min(int64(len(oldest)), surplus)]
	if len(oldest) == 0 {
		pass.left = 0
		return nil
	}
	err = t.expireEarly(ctx, process, oldest, now)
	if err == nil {
		pass.after = oldest[len(oldest)-1].Seq
		pass.left -= int64(len(oldest))
	}
	return err
}

// expireEarly applies surplusRetention to consecutive complete records.
func (t *Tracker) expireEarly(ctx context.Context, process string, records []storage.Listed, now time.Time) (err error) {
	scan := retentionScan{process: process, state: StateComplete, retention: surplusRetention}
	progress := scanState{after: records[0].Seq - 1, through: records[len(records)-1].Seq}
	if t.store.Database() != nil {
		for last := false; !last && err == nil; {
			last, err = t.expireInDatabase(ctx, scan, &progress, now)
		}
		return err
	}
	for part := range slices.Chunk(records, t.options.loadBatch()) {
		_, err = t.expireEach(ctx, scan, &progress, now, part)
		if err != nil {
			return err
		}
	}
	return nil
}
