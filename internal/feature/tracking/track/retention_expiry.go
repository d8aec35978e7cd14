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
func (rt *Retention) expireRecords(ctx context.Context, now time.Time) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	processes, _ := rt.store.Processes(ctx)
	hosted := rt.recorder.hostedProcesses()
	scans := map[retentionScan]scanState{}
	for _, process := range processes {
		for _, state := range expiringStates {
			scan := retentionScan{process: process, state: state}
			if slices.Contains(hosted, process) {
				scan.retention = rt.rules.Retention(jobrecord.State(state))
			}
			progress := rt.scans[scan]
			for !progress.resumeAt.After(now) && rt.scanStep(ctx, scan, &progress, now) == nil {
			}
			scans[scan] = progress
		}
	}
	rt.scans = scans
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
func (rt *Retention) scanStep(ctx context.Context, scan retentionScan, s *scanState, now time.Time) error {
	if s.after == 0 && scan.state == tracking.StateInactive && scan.retention > 0 {
		_ = rt.store.ForgetStale(ctx, scan.process, now.Add(-scan.retention)) // repeated in the next pass
	}
	if s.after == 0 {
		s.earliest = now.Add(min(rt.rules.Retention(jobrecord.State(scan.state)), maxScanPause))
	}
	expire := rt.expireListed
	if rt.store.Database() != nil {
		expire = rt.expireInDatabase
	}
	last, err := expire(ctx, scan, s, now)
	if err == nil && last {
		*s = scanState{resumeAt: jobrecord.Later(s.earliest, now.Add(time.Duration(s.kept+1)*skipPause))}
	}
	return err
}

// expireListed reads each record of a batch. It reports whether the pass has ended.
func (rt *Retention) expireListed(ctx context.Context, scan retentionScan, s *scanState, now time.Time) (last bool, err error) {
	limit := loadBatch(&rt.options)
	found, err := rt.store.scan(ctx, tracking.Query{Process: scan.process, State: scan.state, Ascending: true, Limit: limit}, s.after)
	if err != nil {
		return false, err
	}
	metYoung, err := rt.expireEach(ctx, scan, s, now, found)
	if err != nil || metYoung || len(found) < limit {
		return true, err
	}
	s.after = found[len(found)-1].Seq
	return false, nil
}

// expireEach reports whether a record was so young that no later one can have expired.
func (rt *Retention) expireEach(ctx context.Context, scan retentionScan, s *scanState, now time.Time, found []recordstore.Listed) (metYoung bool, err error) {
	err = rt.store.modifyListed(ctx, found, scan.state, func(e *jobrecord.Edit) {
		retention := cmp.Or(scan.retention, e.Due.Sub(e.RetainedSince()))
		expiry := e.RetainedSince().Add(retention)
		switch {
		case !expiry.After(now):
			e.Due = now
			rt.rules.Expire(e, now, rt.contact.Unbroken(heartbeatInterval))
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
func (rt *Retention) expireInDatabase(ctx context.Context, scan retentionScan, s *scanState, now time.Time) (last bool, err error) {
	expiry := recordstore.Expiry{
		Process: scan.process, State: string(scan.state), After: s.after, Through: s.through, Limit: expireBatch,
		Now: now, Retention: scan.retention,
	}
	if s.after == 0 { // Most passes find nothing.
		expiry.Limit = firstExpireBatch
	}
	result, err := rt.store.Database().Expire(ctx, expiry)
	if err != nil {
		return false, err
	}
	if !result.GotLock {
		s.earliest = now.Add(lockedPause)
		return true, nil
	}
	for part := range slices.Chunk(result.Left, dueBatch) {
		_, err = rt.expireEach(ctx, scan, s, now, part)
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
