package history

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// maxReadRows is the most rows in one call. It exceeds the buckets that one series has in a resolution.
const maxReadRows = 500

// A write tries for about two seconds to get the lock of its process. It then stays in the buffer.
const (
	lockTries    = 40
	maxLockPause = 100 * time.Millisecond
)

var errBusy = errors.New("other hosts keep the history locked")

// tables is the store on PostgreSQL or in memory. A lock on a table stands for all rows of a process.
type tables struct{ *state.Store }

// add does not queue for the lock at the server. Every host writes each second, so one slow host would
// keep a connection of all the others.
func (s tables) add(ctx context.Context, process, writer string, w write) error {
	if s.HasSQL() {
		added, err := s.addAtOnce(ctx, process, writer, w)
		if added || err != nil {
			return err
		}
	}
	for range lockTries {
		added, err := state.Query(ctx, s.Store, func(tx *table.Tx) bool { return tryToAdd(tx, process, writer, w) })
		if added || err != nil {
			return err
		}
		if !wait.Sleep(ctx, rand.N(maxLockPause)) {
			return ctx.Err()
		}
	}
	return errBusy
}

// tryToAdd applies the write's age to the store's clock. It reports false if another host has the lock.
func tryToAdd(tx *table.Tx, process, writer string, w write) bool {
	age := time.Since(w.at)
	own := writerRow{Process: process, Writer: writer, Sequence: w.sequence}
	tx.CommitAsync()
	writerRows.Load(tx, own)
	loadSeries(tx, periodsAt(process, w.at, time.Now()), w) // This saves a round trip if the clocks agree.
	if !seriesRows.TryLock(tx, process) {
		return false
	}
	if !admitWrite(tx, own) {
		return true
	}
	periods := periodsAt(process, tx.Now().Add(-age), tx.Now())
	loadSeries(tx, periods, w)
	for _, p := range periods {
		addToPeriod(tx, p, w)
	}
	return true
}

func loadSeries(tx *table.Tx, periods []period, w write) {
	for _, p := range periods {
		seriesRows.Load(tx, p.series(totalField), p.series(typePrefix+OtherType))
		for pair := range slices.Chunk(w.types, 2) {
			seriesRows.Load(tx, p.series(typePrefix+pair[0]))
		}
	}
}

// admitWrite records a writer's sequence number, and reports whether it is new.
func admitWrite(tx *table.Tx, next writerRow) bool {
	last, known := writerRows.Get(tx, next)
	if known && last.Sequence >= next.Sequence {
		return false
	}
	if !known && writerRows.Count(tx, table.Of(next.Process)) >= maxWriters {
		all := writerRows.Scan(tx, table.Of(next.Process))
		writerRows.Delete(tx, slices.MinFunc(all, func(a, b writerRow) int { return cmp.Compare(a.Sequence, b.Sequence) }))
	}
	// The row lasts as long as the buckets that the write went to. Its expiry seldom changes, which spares the index.
	longest := resolutions[len(resolutions)-1]
	next.ExpiresAt = longest.periodAt(next.Process, tx.Now()).expiresAt
	writerRows.Put(tx, next)
	return true
}

func addToPeriod(tx *table.Tx, p period, w write) {
	total, _ := seriesRows.Get(tx, p.series(totalField))
	for pair := range slices.Chunk(w.types, 2) {
		jobType, encoded := pair[0], pair[1]
		row, found := seriesRows.Get(tx, p.series(typePrefix+jobType))
		isNewType := !found && jobType != OtherType
		if isNewType && total.NamedTypes < maxTypes {
			total.NamedTypes++
		} else if isNewType {
			row, _ = seriesRows.Get(tx, p.series(typePrefix+OtherType))
		}
		seriesRows.Put(tx, row.plus(encoded))
	}
	seriesRows.Put(tx, total.plus(w.total))
}

func (s tables) claimSamples(ctx context.Context, processes []string) ([]bool, error) {
	if len(processes) == 0 {
		return nil, nil
	}
	return state.Query(ctx, s.Store, func(tx *table.Tx) []bool {
		tx.CommitAsync()
		claimed := make([]bool, len(processes))
		if tx.HasSQL() {
			tx.Queue(claimStatement(processes, claimed))
			return claimed
		}
		samplerRows.Lock(tx, processes...)
		for i, process := range processes {
			last, found := samplerRows.Get(tx, samplerRow{Process: process})
			claimed[i] = !found || tx.Now().Sub(last.ClaimedAt).Abs() >= claimInterval
			if claimed[i] {
				samplerRows.Put(tx, samplerRow{Process: process, ClaimedAt: tx.Now(), ExpiresAt: tx.Now().Add(sampleLifetime)})
			}
		}
		return claimed
	})
}

func (s tables) addSamples(ctx context.Context, samples map[string]Backlog) error {
	if len(samples) == 0 {
		return nil
	}
	return s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		if tx.HasSQL() {
			tx.Queue(raiseStatement(samples))
			return
		}
		backlogRows.Lock(tx, slices.Collect(maps.Keys(samples))...)
		for process, sample := range samples {
			for _, p := range periodsAt(process, tx.Now(), tx.Now()) {
				old, _ := backlogRows.Get(tx, p.backlog())
				peak := old.raisedTo(sample)
				if peak != old {
					backlogRows.Put(tx, peak)
				}
			}
		}
	})
}

func (s tables) seed(ctx context.Context, process string, values []seeded) error {
	for some := range slices.Chunk(values, maxReadRows) {
		err := s.Update(ctx, func(tx *table.Tx) { seedRows(tx, process, some) })
		if err != nil {
			return err
		}
	}
	return nil
}

func seedRows(tx *table.Tx, process string, values []seeded) {
	tx.CommitAsync()
	seriesRows.Lock(tx, process)
	backlogRows.Lock(tx, process)
	for _, v := range values {
		seriesRows.Load(tx, newPeriod(process, v.step, v.index).series(v.series))
	}
	for _, v := range values {
		p := newPeriod(process, v.step, v.index)
		p.expiresAt = tx.Now().Add(v.lifetime)
		if v.series == backlogField {
			var sample Backlog
			sample.addEncoded(v.encoded)
			backlogRows.Put(tx, p.backlog().raisedTo(sample))
			continue
		}
		row := p.series(v.series)
		old, _ := seriesRows.Get(tx, row)
		row.NamedTypes = old.NamedTypes
		seriesRows.Put(tx, row.plus(v.encoded))
	}
}

func (s tables) scan(ctx context.Context, process string, step, first, last int64, series string, visit func(index int64, series, encoded string)) error {
	from, to := newPeriod(process, step, first), newPeriod(process, step, last)
	var backlogs []backlogRow
	var rows []seriesRow
	err := s.Update(ctx, func(tx *table.Tx) {
		backlogs = backlogRows.Scan(tx, table.Range{Equal: []any{process, from.step}, From: from.startsAt, To: to.startsAt})
		if series != "" {
			rows = seriesRows.Scan(tx, table.Range{Equal: []any{process, from.step, series}, From: from.startsAt, To: to.startsAt})
		}
	})
	if err != nil {
		return err
	}
	for _, row := range backlogs {
		visit(row.StartsAt.Unix()/step, backlogField, row.encode())
	}
	visitRows := func(rows []seriesRow) {
		for _, row := range rows {
			index := row.StartsAt.Unix() / step
			if first <= index && index <= last {
				visit(index, row.Series, row.tally().encode())
			}
		}
	}
	if series == "" {
		return s.scanAllSeries(ctx, process, from.step, visitRows)
	}
	visitRows(rows)
	return nil
}

// scanAllSeries visits all rows of a resolution, in pages that end between two series.
func (s tables) scanAllSeries(ctx context.Context, process string, step time.Duration, visit func([]seriesRow)) error {
	page := table.Range{Equal: []any{process, step}, Limit: maxReadRows}
	for {
		rows, err := state.Query(ctx, s.Store, func(tx *table.Tx) []seriesRow { return seriesRows.Scan(tx, page) })
		if err != nil || len(rows) < page.Limit {
			visit(rows)
			return err
		}
		unfinished := rows[len(rows)-1].Series
		finished := slices.IndexFunc(rows, func(row seriesRow) bool { return row.Series == unfinished })
		if finished == 0 { // the store's clock has gone back, and has left buckets in the future
			page.Limit *= 2
		}
		visit(rows[:finished])
		page.From = unfinished
	}
}

func (s tables) totals(ctx context.Context, processes []string, step, first, last int64) ([]*tally, error) {
	keys := make([][]seriesRow, len(processes))
	for i, process := range processes {
		for index := first; index <= last; index++ {
			keys[i] = append(keys[i], newPeriod(process, step, index).series(totalField))
		}
	}
	return state.Query(ctx, s.Store, func(tx *table.Tx) []*tally {
		for i, process := range processes {
			samplerRows.Load(tx, samplerRow{Process: process})
			seriesRows.Load(tx, keys[i]...)
		}
		totals := make([]*tally, len(processes))
		for i, process := range processes {
			var sum tally
			for _, key := range keys[i] {
				row, _ := seriesRows.Get(tx, key)
				sum.add(row.tally())
			}
			_, sampled := samplerRows.Get(tx, samplerRow{Process: process})
			if sampled || sum != (tally{}) {
				totals[i] = &sum
			}
		}
		return totals
	})
}
