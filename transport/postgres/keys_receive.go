package postgres

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
)

// A key's from_at advances about once in this many turns. Until then its claims pass the index entries of the finished jobs.
const turnsPerAdvance = 16

// keyedSource is the state that a source has for a keyed queue.
type keyedSource struct {
	isOrdered bool
	// keyless is the lowest id of the key "", whose jobs keep no order.
	keyless    keyID
	floor      turnFloor
	limits     keyqueue.Limits
	hasUnfiled chan struct{} // capacity 1; wakes the intake
	intake     sync.WaitGroup
	// rewindsIntake makes the next batch of the intake start at the front.
	rewindsIntake atomic.Bool

	// isExhausted means that the latest claim has left no job that this source may take. Receive owns it.
	isExhausted bool
	// heldOffset is where the next call of HeldRetries starts.
	heldOffset int
}

// filedRow is a row of consumer_jobs with its key.
type filedRow struct {
	jobRow
	key keyID
}

// unsettledRows counts the rows of a claim, or of an ordering key in it, that the lease still has.
type unsettledRows struct{ atomic.Int64 }

func (s *source) startKeys() {
	s.keys = &keyedSource{
		isOrdered: s.binding.Ordering == core.OrderingKey, keyless: lowestID(idOfKey(s.binding.Queue, 0, "")), hasUnfiled: make(chan struct{}, 1),
	}
	s.keys.intake.Go(s.runIntake)
}

var _ core.KeyLimiter = (*source)(nil)

// LimitKeys implements core.KeyLimiter.
func (s *source) LimitKeys(remaining map[string]int) {
	if s.keys != nil && s.keys.limits.Set(remaining) {
		s.cursor.rewind() // The key has kept its turn, which may be behind the cursor.
		s.wake()
	}
}

// passedOver returns the keys that have used up their limit.
func (k *keyedSource) passedOver() []string {
	keys, remaining := k.limits.Get()
	return usedUp(keys, remaining)
}

func usedUp(keys []string, remaining []int) []string {
	found := []string{}
	for i, key := range keys {
		if remaining[i] == 0 {
			found = append(found, key)
		}
	}
	return found
}

// awaitTurn waits until a claim may find a job, and reports whether Receive may go on. A settlement of this source
// wakes it, so a key whose jobs follow each other costs no empty claim.
func (s *source) awaitTurn(ctx context.Context) bool {
	if !s.keys.isExhausted {
		return true
	}
	s.idle.Store(true)
	select {
	case <-s.woken:
		s.keys.isExhausted = false
		return true
	case <-ctx.Done():
	case <-s.fetching.Done():
	}
	return false
}

// chosenKeys is the result of chooseKeys.
type chosenKeys struct {
	count     int
	level     int16
	firstTurn time.Time
}

// claimTurns is claimRows for a keyed queue. It returns the rows in their run order, and moves the cursor.
func (s *source) claimTurns(ctx context.Context, l *lease, token int64, after starts, limit int) (rows []filedRow, clock serverTime, err error) {
	k, b := s.keys, &s.binding
	turnSize := 1
	if b.RetryOrder != core.RetryStrict {
		turnSize = keyqueue.TurnSize(limit, b.Concurrency)
	}
	wanted := limit / turnSize
	limited, remaining := k.limits.Get()
	turns, _ := after.columns()
	var chosen chosenKeys
	var removed int64
	tx := s.beginClaim()
	defer tx.Close()
	args := arguments{
		"queue": b.Queue, "lease": l.id, "claim": token, "is_ordered": k.isOrdered, "starts": turns, "floor": k.floor.get(),
		"max_keys": wanted, "max_jobs": limit, "max_bytes": maxBatchBytes, "turn_size": turnSize,
		"limited_keys": limited, "limits": remaining, "passed_over": usedUp(limited, remaining),
	}
	tx.Queue(chooseKeys.with(args).Into(&chosen.count, &chosen.level, &chosen.firstTurn, nil))
	tx.Queue(readFiledRows(&rows, claimFromKeys.with(args)))
	tx.Queue(tidy(nil, 1.0/turnsPerAdvance, &removed)...)
	err = tx.Commit(ctx, clock.read())
	if err != nil {
		return nil, clock, err
	}
	k.isExhausted = !k.mayHaveMore(rows, removed, chosen.count, wanted)
	if chosen.count > 0 {
		s.advancePastTurns(chosen, clock.began)
	}
	s.useLimits(limited, rows)
	return inTurns(rows), clock, nil
}

func (k *keyedSource) mayHaveMore(rows []filedRow, removed int64, chosen, wanted int) bool {
	if len(rows) == 0 && removed == 0 {
		return false
	}
	served := map[keyID]bool{}
	for _, r := range rows {
		served[lowestID(r.key)] = true
	}
	return !k.isOrdered || served[k.keyless] || chosen == wanted || len(served) != chosen
}

// advancePastTurns keeps the cursor behind the clock, because a publisher gives a key its turn before it commits.
func (s *source) advancePastTurns(chosen chosenKeys, now time.Time) {
	turn := now.Add(-commitLag)
	if chosen.firstTurn.Before(turn) {
		turn = chosen.firstTurn
	}
	last := jobRow{position: position{due: pgtype.Timestamptz{Time: turn, Valid: true}}, level: chosen.level}
	s.cursor.advance([]jobRow{last}, core.PriorityLevels, now)
}

func (s *source) useLimits(limited []string, rows []filedRow) {
	if len(limited) == 0 || len(rows) == 0 {
		return
	}
	keys := map[keyID]string{}
	for _, key := range limited {
		keys[lowestID(idOfKey(s.binding.Queue, rows[0].level, key))] = key
	}
	for _, r := range rows {
		key, isLimited := keys[lowestID(r.key)]
		if isLimited {
			s.keys.limits.Use(key)
		}
	}
}

// inTurns sorts rows so that the first job of each key precedes the second of any.
func inTurns(rows []filedRow) []filedRow {
	slices.SortFunc(rows, func(a, b filedRow) int { return a.compare(b.position) })
	rounds := make(map[int64]int, len(rows))
	counts := map[keyID]int{}
	for _, r := range rows {
		rounds[r.id] = counts[r.key]
		counts[r.key]++
	}
	if len(counts) < len(rows) {
		slices.SortStableFunc(rows, func(a, b filedRow) int { return cmp.Compare(rounds[a.id], rounds[b.id]) })
	}
	return rows
}

// readFiledRows is readRows for a result that also has key_id.
func readFiledRows(rows *[]filedRow, statement pgsql.Statement) pgsql.Statement {
	var r filedRow
	columns := append(r.columns(), &r.key)
	return query(func(result pgsql.Row) error {
		r.body = nil
		err := result.Scan(columns...)
		*rows = append(*rows, r)
		return err
	}, statement.SQL, statement.Args...)
}

// deliverFiled is deliver for the rows of claimTurns.
func (s *source) deliverFiled(l *lease, token int64, filed []filedRow) []*core.Delivery {
	rows := make([]jobRow, len(filed))
	for i, r := range filed {
		rows[i] = r.jobRow
	}
	deliveries := s.deliver(l, token, rows)
	ofClaim, ofKey := &unsettledRows{}, map[keyID]*unsettledRows{}
	for i, d := range deliveries {
		r := rowOf(d)
		r.key = filed[i].key
		r.ofClaim = ofClaim
		r.ofClaim.Add(1)
		if s.keys.isOrdered && lowestID(r.key) != s.keys.keyless {
			r.ofKey = cmp.Or(ofKey[r.key], &unsettledRows{})
			r.ofKey.Add(1)
			ofKey[r.key] = r.ofKey
			d.Lapsed = l.term.Lapsed()
		}
	}
	return deliveries
}
