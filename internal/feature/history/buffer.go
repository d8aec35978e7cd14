package history

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	maxBatchesPerProcess = 256
	typesPerWrite        = 10 // keeps the script short
)

// batch holds the jobs that were taken from a counter from first to last.
type batch struct {
	first, last time.Time
	types       map[string]string // encoded tallies
}

// write is one call of store.add. It never changes, because the store may have applied it.
type write struct {
	sequence int64
	at       time.Time
	total    string
	types    []string // pairs of type and encoded tally
}

// buffer holds the jobs of one process until the store has confirmed them. When it is full it
// gives up precision in time, not counts.
type buffer struct {
	// writes are the parts of the oldest batch that the store has not confirmed.
	writes  []write
	batches []batch
	// sequence is the number of the last write that was made.
	sequence int64
}

func (b *buffer) push(now time.Time, types map[string]string) {
	if len(types) == 0 {
		return
	}
	b.batches = append(b.batches, batch{now, now, types})
	if len(b.batches) <= maxBatchesPerProcess {
		return
	}
	// Join the neighbours that are closest for their age, since older charts have longer steps.
	best, least := 0, math.Inf(1)
	for i, next := range b.batches[1:] {
		if spread := next.last.Sub(b.batches[i].first).Seconds() / (now.Sub(next.last).Seconds() + 1); spread < least {
			best, least = i, spread
		}
	}
	b.batches[best].absorb(b.batches[best+1])
	b.batches = slices.Delete(b.batches, best+1, best+2)
}

func (b *batch) absorb(next batch) {
	b.last = next.last
	for jobType, text := range next.types {
		if b.types[jobType] == "" && len(b.types) >= maxTypes {
			jobType = OtherType
		}
		var sum tally
		sum.addEncoded(b.types[jobType] + text)
		b.types[jobType] = sum.encode()
	}
}

// next returns the same write until confirm is called. ok is false if the buffer is empty.
func (b *buffer) next() (w write, ok bool) {
	if len(b.writes) == 0 && len(b.batches) > 0 {
		b.split(b.batches[0])
		b.batches = slices.Delete(b.batches, 0, 1)
	}
	if len(b.writes) == 0 {
		return write{}, false
	}
	return b.writes[0], true
}

func (b *buffer) confirm() { b.writes = slices.Delete(b.writes, 0, 1) }

// split turns a batch into writes. The busiest types come first, so that a bucket with little room names those.
func (b *buffer) split(oldest batch) {
	attempts := map[string]float64{}
	for jobType, text := range oldest.types {
		var t tally
		t.addEncoded(text)
		attempts[jobType] = t.attempts()
	}
	types := slices.SortedFunc(maps.Keys(attempts), func(a, b string) int {
		return cmp.Or(cmp.Compare(attempts[b], attempts[a]), cmp.Compare(a, b))
	})
	for some := range slices.Chunk(types, typesPerWrite) {
		// Following the clock lets the store tell which writer it has not seen for longest.
		b.sequence = max(b.sequence+1, time.Now().UnixMilli())
		w := write{sequence: b.sequence, at: oldest.first.Add(oldest.last.Sub(oldest.first) / 2)}
		var total tally
		for _, jobType := range some {
			total.addEncoded(oldest.types[jobType])
			w.types = append(w.types, jobType, oldest.types[jobType])
		}
		w.total = total.encode()
		b.writes = append(b.writes, w)
	}
}

// attempts counts the attempts that are not confirmed.
func (b *buffer) attempts() int64 {
	var sum tally
	for _, w := range b.writes {
		sum.addEncoded(w.total)
	}
	for _, waiting := range b.batches {
		for _, text := range waiting.types {
			sum.addEncoded(text)
		}
	}
	return int64(sum.attempts())
}
