package offsets

import (
	"cmp"
	"math"
	"slices"
)

// CrashRange counts the owner crashes that the records in [From, To) were part of. The
// count is an upper bound: an owner commits in advance how far it may dispatch
// (Metadata.DispatchLimit), so that no commit is needed per record.
type CrashRange struct {
	From, To int64
	N        int
}

// CrashRecord is the exact crash count of one record that is dispatched out of offset
// order, from the due topic or in strict order. InFlight is committed before the record is
// dispatched.
type CrashRecord struct {
	Offset   int64
	N        int
	InFlight bool
}

// Crashes holds the crash counts of a partition's unfinished records.
type Crashes struct {
	Ranges  []CrashRange // ascending
	Records []CrashRecord
}

// AfterCrash returns the counts for the successor of an owner that crashed.
func AfterCrash(m *Metadata, base, end int64) Crashes {
	f := Crashes{Ranges: increment(m.Ranges, base, min(m.DispatchLimit, end)), Records: slices.Clone(m.Records)}
	for i := range f.Records {
		if c := &f.Records[i]; c.InFlight {
			c.N = c.N + 1
			c.InFlight = false
		}
	}
	return f
}

// AfterHandover returns the counts after a clean handover, or for an owner that got its
// own partition back.
func AfterHandover(m *Metadata) Crashes {
	f := Crashes{Ranges: slices.Clone(m.Ranges), Records: slices.Clone(m.Records)}
	for i := range f.Records {
		f.Records[i].InFlight = false
	}
	return f
}

// Below returns the counts of the records before end, with none in flight.
func (f *Crashes) Below(end int64) Crashes {
	b := AfterHandover(&Metadata{Records: f.Records})
	at, _ := b.find(end)
	b.Records = b.Records[:at]
	for _, c := range f.Ranges {
		c.To = min(c.To, end)
		if c.From < c.To {
			b.Ranges = append(b.Ranges, c)
		}
	}
	return b
}

// increment adds one to the count of every offset in [from, to).
func increment(counts []CrashRange, from, to int64) []CrashRange {
	if from >= to {
		return slices.Clone(counts)
	}
	var out []CrashRange
	put := func(a, b int64, n int) {
		if a >= b {
			return
		}
		last := len(out) - 1
		if last >= 0 && out[last].To == a && out[last].N == n {
			out[last].To = b
			return
		}
		out = append(out, CrashRange{From: a, To: b, N: n})
	}
	// at is the first offset of [from, to) that out does not cover yet.
	at := from
	for _, c := range counts {
		put(at, min(c.From, to), 1)
		put(c.From, min(c.To, from), c.N)
		put(max(c.From, from), min(c.To, to), c.N+1)
		put(max(c.From, to), c.To, c.N)
		at = max(at, c.To)
	}
	put(at, to, 1)
	return out
}

// coarsen drops ranges below base and merges neighbours, keeping the higher count, until
// at most MaxCrashRanges remain.
func coarsen(counts []CrashRange, base int64) []CrashRange {
	var out []CrashRange
	for _, c := range counts {
		c.From = max(c.From, base)
		if c.From < c.To {
			out = append(out, c)
		}
	}
	for len(out) > MaxCrashRanges {
		half := out[:0]
		for pair := range slices.Chunk(out, 2) {
			last := pair[len(pair)-1]
			half = append(half, CrashRange{pair[0].From, last.To, max(pair[0].N, last.N)})
		}
		out = half
	}
	return out
}

// RangeCount returns the count of the range that contains offset.
func (f *Crashes) RangeCount(offset int64) int {
	at, ok := slices.BinarySearchFunc(f.Ranges, offset, func(c CrashRange, at int64) int { return compareRange(c.From, c.To, at) })
	if !ok {
		return 0
	}
	return f.Ranges[at].N
}

// Next returns the first offset from at on that lies in a range.
func (f *Crashes) Next(at int64) int64 {
	for _, c := range f.Ranges {
		if c.To > at {
			return max(c.From, at)
		}
	}
	return math.MaxInt64 / 2 // beyond all offsets
}

// RecordCount returns the exact count of a record.
func (f *Crashes) RecordCount(offset int64) int {
	if at, ok := f.find(offset); ok {
		return f.Records[at].N
	}
	return 0
}

// SetInFlight records whether a record is in flight.
func (f *Crashes) SetInFlight(offset int64, inFlight bool) {
	at, ok := f.find(offset)
	if !ok {
		f.Records = slices.Insert(f.Records, at, CrashRecord{Offset: offset})
	}
	f.Records[at].InFlight = inFlight
}

// HasRoom reports whether a record can be marked as in flight. The last entry is reserved
// for the lowest offset, which the others may be waiting for.
func (f *Crashes) HasRoom(offset int64, lowest bool, limit Limit) bool {
	_, ok := f.find(offset)
	getsLastPlace := lowest && len(f.Records) < MaxCrashRecords
	return ok || len(f.Records) < limit.CrashRecords()-1 || getsLastPlace
}

// Drop removes the entry of a record whose attempt has ended.
func (f *Crashes) Drop(offset int64) {
	if at, ok := f.find(offset); ok {
		f.Records = slices.Delete(f.Records, at, at+1)
	}
}

func (f *Crashes) find(offset int64) (at int, ok bool) {
	return slices.BinarySearchFunc(f.Records, offset, func(c CrashRecord, at int64) int { return cmp.Compare(c.Offset, at) })
}

// Prune removes entries that are finished or empty.
func (f *Crashes) Prune(p *Progress) {
	f.Records = slices.DeleteFunc(f.Records, func(c CrashRecord) bool { return p.IsFinished(c.Offset) || (c.N == 0 && !c.InFlight) })
	f.Ranges = slices.DeleteFunc(f.Ranges, func(c CrashRange) bool { return c.To <= p.Base })
}
