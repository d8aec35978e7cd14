package dlq

import (
	"math/bits"
	"slices"
)

// BlockSize is the number of offsets covered by one record of the state topic.
const BlockSize = 8 << 10

// block has a bit for each of its offsets that is marked.
type block struct {
	bits  [BlockSize / 8]byte
	epoch int32 // highest leader epoch of a marked record; -1 if unknown
}

// marks is the set of replayed or purged offsets of one partition. It takes one bit per
// offset above the oldest live dead letter.
type marks struct {
	low    int64 // all lower offsets are marked; a multiple of BlockSize
	epoch  int32 // highest leader epoch below low; -1 if unknown
	moved  bool  // low is not yet written to the state topic
	blocks map[int64]*block
}

func newMarks() *marks { return &marks{epoch: -1, blocks: map[int64]*block{}} }

// has reports whether an offset is marked.
func (m *marks) has(offset int64) bool {
	if offset < m.low {
		return true
	}
	b, at := m.blocks[offset/BlockSize], offset%BlockSize
	return b != nil && b.bits[at/8]>>(at%8)&1 == 1
}

// set marks [from, to) and returns the numbers of the changed blocks, ascending. epoch is
// the leader epoch of the last record.
func (m *marks) set(from, to int64, epoch int32) (changed []int64) {
	for offset := max(from, m.low); offset < to; offset++ {
		number, at := offset/BlockSize, offset%BlockSize
		b := m.blocks[number]
		if b == nil {
			b = &block{epoch: -1}
			m.blocks[number] = b
		}
		b.bits[at/8] |= 1 << (at % 8)
		b.epoch = max(b.epoch, epoch)
		if len(changed) == 0 || changed[len(changed)-1] != number {
			changed = append(changed, number)
		}
	}
	return changed
}

// advance moves low past the log start and past full blocks, and returns the numbers of
// the dropped blocks.
func (m *marks) advance(start int64) (dropped []int64) {
	if floor := start / BlockSize * BlockSize; floor > m.low {
		m.low = floor
		m.moved = true
	}
	for number, b := range m.blocks {
		if number < m.low/BlockSize {
			m.epoch = max(m.epoch, b.epoch)
			delete(m.blocks, number)
			dropped = append(dropped, number)
		}
	}
	for {
		number := m.low / BlockSize
		b := m.blocks[number]
		if b == nil || b.count(0) < BlockSize {
			return dropped
		}
		m.epoch = max(m.epoch, b.epoch)
		delete(m.blocks, number)
		dropped = append(dropped, number)
		m.low = m.low + BlockSize
		m.moved = true
	}
}

// count returns the number of marked offsets that are at least from.
func (m *marks) count(from int64) int64 {
	n := max(m.low-from, 0)
	for number, b := range m.blocks {
		if first := number * BlockSize; first+BlockSize > from {
			n += int64(b.count(max(from-first, 0)))
		}
	}
	return n
}

// count returns the number of set bits at positions that are at least from.
func (b *block) count(from int64) (n int) {
	for i, set := range b.bits {
		switch first := int64(8 * i); {
		case first >= from:
			n += bits.OnesCount8(set)
		case first+8 > from:
			n += bits.OnesCount8(set >> (from - first))
		}
	}
	return n
}

// first returns the lowest unmarked offset that is at least from.
func (m *marks) first(from int64) int64 {
	for offset := max(from, m.low); ; offset++ {
		if !m.has(offset) {
			return offset
		}
	}
}

// epochs returns the distinct leader epochs of the marks.
func (m *marks) epochs() []int32 {
	all := []int32{m.epoch}
	for _, b := range m.blocks {
		if !slices.Contains(all, b.epoch) {
			all = append(all, b.epoch)
		}
	}
	return all
}

// truncate removes the marks of records lost to a log truncation and returns their number.
// endOf returns the end offset of a leader epoch.
func (m *marks) truncate(endOf func(epoch int32) int64) (lost int64) {
	if end := endOf(m.epoch); end < m.low {
		lost = m.low - end
		top := end / BlockSize * BlockSize
		m.low = top
		m.moved = true
		m.set(top, end, m.epoch)
	}
	for number, b := range m.blocks {
		first := number * BlockSize
		for at := max(endOf(b.epoch)-first, 0); at < BlockSize; at++ {
			if b.bits[at/8]>>(at%8)&1 == 1 {
				b.bits[at/8] &^= 1 << (at % 8)
				lost++
			}
		}
	}
	return lost
}
