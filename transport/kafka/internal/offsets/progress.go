// Package offsets tracks the finished offsets, crash counts and in-place retries of a
// partition, and encodes them as commit metadata. Its types are not safe for concurrent use.
package offsets

import (
	"cmp"
	"slices"
)

// Progress tracks the finished offsets of a partition. Its size grows with the number of
// gaps, not with the number of finished records.
type Progress struct {
	Base int64   // the offset to commit; all lower offsets are finished
	Runs []Range // finished ranges above Base: ascending, disjoint and not adjacent
}

// Range is the half-open range of offsets [From, To).
type Range struct{ From, To int64 }

// Finish marks the offsets in [from, to) as finished.
func (p *Progress) Finish(from, to int64) {
	from = max(from, p.Base)
	if from >= to {
		return
	}
	// The runs that overlap or touch [from, to) become one with it.
	first, _ := slices.BinarySearchFunc(p.Runs, from, func(r Range, at int64) int { return cmp.Compare(r.To, at) })
	end := first
	for end < len(p.Runs) && p.Runs[end].From <= to {
		from, to = min(from, p.Runs[end].From), max(to, p.Runs[end].To)
		end++
	}
	if from == p.Base { // then nothing lies before: the gap closes
		p.Base = to
		p.Runs = slices.Delete(p.Runs, 0, end)
		return
	}
	p.Runs = slices.Replace(p.Runs, first, end, Range{from, to})
}

// compareRange compares [from, to) with an offset for a binary search.
func compareRange(from, to, offset int64) int {
	switch {
	case to <= offset:
		return -1
	case from > offset:
		return 1
	}
	return 0
}

// IsFinished reports whether an offset is finished.
func (p *Progress) IsFinished(offset int64) bool {
	if offset < p.Base {
		return true
	}
	at, touched := slices.BinarySearchFunc(p.Runs, offset, func(r Range, at int64) int { return compareRange(r.From, r.To, at) })
	return touched && at < len(p.Runs)
}

// Top returns the offset after the highest finished one.
func (p *Progress) Top() int64 {
	if len(p.Runs) == 0 {
		return p.Base
	}
	return p.Runs[len(p.Runs)-1].To
}

// Truncate forgets finished offsets from end on, after the log was truncated there.
func (p *Progress) Truncate(end int64) {
	p.Base = min(p.Base, end)
	for len(p.Runs) > 0 {
		last := &p.Runs[len(p.Runs)-1]
		if last.To <= end {
			return
		}
		if last.From < end {
			last.To = end
			return
		}
		p.Runs = p.Runs[:len(p.Runs)-1]
	}
}
