package consume

import "sync"

// ackTracker tracks one channel's open delivery tags and combines acks. A multiple ack
// covers all lower tags, so it is used only for a finished prefix. A finished tag above an
// open one is acked singly, so that a slow job delays no other ack. It is safe for
// concurrent use.
type ackTracker struct {
	mu   sync.Mutex
	base uint64 // the tag of open[0], 0 before the first; all tags below it are finished
	open []bool // by tag, from base on
}

// ack is one basic.ack.
type ack struct {
	tag      uint64
	multiple bool
}

// track records a delivery and reports whether its tag is the next in sequence. A skipped
// tag stays open forever, so that no multiple ack covers it.
func (l *ackTracker) track(tag uint64) (next bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.base = max(l.base, 1) // a channel's first tag
	next = tag == l.base+uint64(len(l.open))
	for l.base+uint64(len(l.open)) <= tag {
		l.open = append(l.open, true)
	}
	return next
}

// isOpen says whether a tag waits for its settlement.
func (l *ackTracker) isOpen(tag uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isOpenLocked(tag)
}

func (l *ackTracker) isOpenLocked(tag uint64) bool {
	return tag >= l.base && tag-l.base < uint64(len(l.open)) && l.open[tag-l.base]
}

// Unsettled is how many tags are open.
func (l *ackTracker) Unsettled() int { return l.unsettledFrom(0) }

// nextTag returns the tag of the next delivery.
func (l *ackTracker) nextTag() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.base, 1) + uint64(len(l.open))
}

// unsettledFrom counts the open tags from first on.
func (l *ackTracker) unsettledFrom(first uint64) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, open := range l.open {
		if open && l.base+uint64(i) >= first {
			n++
		}
	}
	return n
}

// finish closes requeued tags.
func (l *ackTracker) finish(tags []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, tag := range tags {
		if l.isOpenLocked(tag) {
			l.open[tag-l.base] = false
		}
	}
	l.shrinkLocked()
}

// ack closes tags and returns the acks to send, in this order. A tag that is not
// open is left out.
func (l *ackTracker) ack(tags []uint64) []ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	closed := tags[:0:0]
	for _, tag := range tags {
		if l.isOpenLocked(tag) {
			l.open[tag-l.base] = false
			closed = append(closed, tag)
		}
	}
	below := l.shrinkLocked()
	var first ack // covers all of closed that are in the closed prefix
	prefix := 0
	var acks []ack
	for _, tag := range closed {
		if tag < below {
			prefix++
			first.tag = max(first.tag, tag)
		} else {
			acks = append(acks, ack{tag: tag})
		}
	}
	if prefix > 0 {
		first.multiple = prefix > 1
		acks = append([]ack{first}, acks...)
	}
	return acks
}

// shrinkLocked forgets the finished tags below the first open one, whose tag it
// returns, or the next tag when none is open.
func (l *ackTracker) shrinkLocked() uint64 {
	n := 0
	for n < len(l.open) && !l.open[n] {
		n++
	}
	l.base += uint64(n)
	if l.open = l.open[n:]; len(l.open) == 0 {
		l.open = nil
	}
	return l.base
}
