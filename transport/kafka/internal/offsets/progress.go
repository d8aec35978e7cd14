// Package offsets tracks the finished offsets, crash counts and in-place retries of a
// partition, and encodes them as commit metadata. Its types are not safe for concurrent use.
package offsets

import (
	"cmp"
	"math/bits"
	"slices"
)

// Progress tracks the finished offsets of a partition. Its size grows with the number of
// gaps, not with the number of finished records.
type Progress struct {
	Base     int64   // the offset to commit; all lower offsets are finished
	Finished []Range // finished ranges above Base: ascending, disjoint and not adjacent
}

// Range is the half-open range of offsets [From, To).
type Range struct{ From, To int64 }

// Finish marks the offsets in [from, to) as finished.
func (p *Progress) Finish(from, to int64) {
	from = max(from, p.Base)
	if from >= to {
		return
	}
	// Merge the ranges that overlap or touch [from, to).
	first, _ := slices.BinarySearchFunc(p.Finished, from, func(r Range, at int64) int { return cmp.Compare(r.To, at) })
	end := first
	for end < len(p.Finished) && p.Finished[end].From <= to {
		from, to = min(from, p.Finished[end].From), max(to, p.Finished[end].To)
		end++
	}
	if from == p.Base { // the lowest gap closes
		p.Base = to
		p.Finished = slices.Delete(p.Finished, 0, end)
		return
	}
	p.Finished = slices.Replace(p.Finished, first, end, Range{from, to})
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
	_, found := slices.BinarySearchFunc(p.Finished, offset, func(r Range, at int64) int { return compareRange(r.From, r.To, at) })
	return found
}

// NextUnfinished returns the first offset from a position on that is not finished.
func (p *Progress) NextUnfinished(offset int64) int64 {
	for _, r := range p.Finished {
		if r.From <= offset && offset < r.To {
			return r.To
		}
	}
	return max(offset, p.Base)
}

// Top returns the offset after the highest finished one.
func (p *Progress) Top() int64 {
	if len(p.Finished) == 0 {
		return p.Base
	}
	return p.Finished[len(p.Finished)-1].To
}

// RangeBytes returns the size of the finished offsets in the metadata, if they are encoded as ranges.
func (p *Progress) RangeBytes() (size int64) {
	at := p.Base
	for _, r := range p.Finished {
		size += VarintSize(r.From-at) + VarintSize(r.To-r.From)
		at = r.To
	}
	return size
}

// VarintSize returns the size of a number in the metadata.
func VarintSize(n int64) int64 { return int64(bits.Len64(uint64(n)|1)+6) / 7 }

// Truncate forgets finished offsets from end on, after the log was truncated there.
func (p *Progress) Truncate(end int64) {
	p.Base = min(p.Base, end)
	for len(p.Finished) > 0 {
		last := &p.Finished[len(p.Finished)-1]
		if last.To <= end {
			return
		}
		if last.From < end {
			last.To = end
			return
		}
		p.Finished = p.Finished[:len(p.Finished)-1]
	}
}

// CountFrom returns the number of finished offsets from a position on.
func (p *Progress) CountFrom(offset int64) int64 {
	n := max(p.Base-offset, 0)
	for _, r := range p.Finished {
		n += max(r.To-max(r.From, offset), 0)
	}
	return n
}
