package track

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// maxScanPause is the longest time between two looks at the oldest record of an index.
	maxScanPause = time.Minute
	// skipPause is added for each record that a scan read and kept, which bounds the load.
	skipPause = 2 * time.Millisecond

	// A database handles this many records in a statement, and passes over keptPerPause in one skipPause.
	firstExpireBatch, expireBatch = 64, 5000
	keptPerPause                  = 50
	// lockedPause is how long a host leaves the expiry to another one that it has found at work.
	lockedPause = 2 * time.Second
)

var (
	// finishedStates are in the order in which a full store evicts them.
	finishedStates = [...]tracking.State{tracking.StateComplete, tracking.StateDiscarded, tracking.StateDead}
	expiringStates = append(finishedStates[:], tracking.StateInactive)
)

// expireRecords deletes the records whose retention has ended.
func (t *Tracker) expireRecords(now time.Time) {
	t.maintenanceMu.Lock()
	defer t.maintenanceMu.Unlock()
	ctx, cancel := context.WithTimeout(t.running, storeTimeout)
	defer cancel()
	processes, _ := t.store.Processes(ctx)
	scans := map[retentionScan]scanState{}
	for _, process := range processes {
		t.mu.Lock()
		hosted := t.hosted[process]
		t.mu.Unlock()
		for _, state := range expiringStates {
			scan := retentionScan{process: process, state: state}
			if hosted {
				scan.retention = t.rules.Retention(jobrecord.State(state))
			}
			progress := t.scans[scan]
			for !progress.resumeAt.After(now) && t.scanStep(ctx, scan, &progress, now) == nil {
			}
			scans[scan] = progress
		}
	}
	t.scans = scans
}

// retentionScan deletes the expired records of one index, oldest first. This needs no timer per
// record, and applies a changed retention to existing records.
type retentionScan struct {
	process string
	state   tracking.State
	// retention is 0 unless this tracker's workers run the process. Any
	// other tracker may have other options, and uses the time in each record.
	retention time.Duration
}

type scanState struct {
	after int64 // sequence number reached in the current pass
	kept  int
	// through is the sequence number at which a pass in a database ends, or 0.
	through int64
	// earliest is the first expiry among the records that this pass has kept.
	earliest time.Time
	resumeAt time.Time
}

// scanStep handles one batch. At the end of a pass it sets the time of the next.
func (t *Tracker) scanStep(ctx context.Context, scan retentionScan, s *scanState, now time.Time) error {
	if s.after == 0 && scan.state == tracking.StateInactive && scan.retention > 0 {
		_ = t.store.ForgetStale(ctx, scan.process, now.Add(-scan.retention)) // repeated in the next pass
	}
	if s.after == 0 {
		s.earliest = now.Add(min(t.rules.Retention(jobrecord.State(scan.state)), maxScanPause))
	}
	expire := t.expireListed
	if t.store.Database() != nil {
		expire = t.expireInDatabase
	}
	last, err := expire(ctx, scan, s, now)
	if err == nil && last {
		*s = scanState{resumeAt: jobrecord.Later(s.earliest, now.Add(time.Duration(s.kept+1)*skipPause))}
	}
	return err
}

// expireListed reads each record of a batch. It reports whether the pass has ended.
func (t *Tracker) expireListed(ctx context.Context, scan retentionScan, s *scanState, now time.Time) (last bool, err error) {
	limit := loadBatch(&t.options)
	found, err := t.store.scan(ctx, tracking.Query{Process: scan.process, State: scan.state, Ascending: true, Limit: limit}, s.after)
	if err != nil {
		return false, err
	}
	metYoung, err := t.expireEach(ctx, scan, s, now, found)
	if err != nil || metYoung || len(found) < limit {
		return true, err
	}
	s.after = found[len(found)-1].Seq
	return false, nil
}

// expireEach reports whether a record was so young that no later one can have expired.
func (t *Tracker) expireEach(ctx context.Context, scan retentionScan, s *scanState, now time.Time, found []recordstore.Listed) (metYoung bool, err error) {
	err = t.modifyListed(ctx, found, scan.state, func(e *jobrecord.Edit) {
		retention := cmp.Or(scan.retention, e.Due.Sub(e.RetainedSince()))
		expiry := e.RetainedSince().Add(retention)
		switch {
		case !expiry.After(now):
			e.Due = now
			t.rules.Expire(e, now, t.contact.Unbroken(heartbeatInterval))
			return
		case expiry.Before(s.earliest):
			s.earliest = expiry
		}
		if e.CreatedAt.Add(retention).After(now) {
			metYoung = true
		} else {
			s.kept++
		}
	})
	return metYoung, err
}

// expireInDatabase is expireListed for a store that deletes most records by itself.
func (t *Tracker) expireInDatabase(ctx context.Context, scan retentionScan, s *scanState, now time.Time) (last bool, err error) {
	expiry := recordstore.Expiry{
		Process: scan.process, State: string(scan.state), After: s.after, Through: s.through, Limit: expireBatch,
		Now: now, Retention: scan.retention,
	}
	if s.after == 0 { // Most passes find nothing.
		expiry.Limit = firstExpireBatch
	}
	result, err := t.store.Database().Expire(ctx, expiry)
	if err != nil {
		return false, err
	}
	if !result.GotLock {
		s.earliest = now.Add(lockedPause)
		return true, nil
	}
	for part := range slices.Chunk(result.Left, dueBatch) {
		_, err = t.expireEach(ctx, scan, s, now, part)
		if err != nil {
			return false, err
		}
	}
	if !result.Earliest.IsZero() && result.Earliest.Before(s.earliest) {
		s.earliest = result.Earliest
	}
	s.kept += result.Kept / keptPerPause
	s.after = result.Last
	return result.IsLast, nil
}

// modifyListed edits those of the listed records that are still in a state.
func (t *Tracker) modifyListed(ctx context.Context, found []recordstore.Listed, state tracking.State, fn func(*jobrecord.Edit)) error {
	keys := keysOf(found)
	return t.store.modify(ctx, distinct(idsOf(keys)), func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			if e.Visible() && tracking.State(e.State) == state && (len(n.Records) == 1 || slices.Contains(keys, e.Key())) {
				fn(e)
			}
		}
	})
}
