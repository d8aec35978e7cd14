package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// line is the records of one key that are not finished, in strict order: the first one
// is handed out, or waits until it is due, and the others wait for its end.
type line struct {
	key     string
	waiting []*entry
}

// queueLocked sends a record of the jobs' topic on its way: to be handed out, or to the end
// of its line. s.mu is held.
func (s *source) queueLocked(e *entry) {
	p := e.part
	if p.strict {
		if key, ordered := p.keyOf(e.record); ordered {
			if l := p.lines[key]; l != nil {
				e.line = l
				l.waiting = append(l.waiting, e)
				p.behind++
				return
			}
			e.line = &line{key: key}
			p.lines[key] = e.line
		}
	}
	s.readyLocked(e)
}

// keyOf is what a record must not overtake others of, as the engine has it; ordered is
// false where it has no order.
func (p *partition) keyOf(r *kgo.Record) (key string, ordered bool) {
	switch {
	case p.member.source.binding.Ordering == core.OrderingPartition:
		return "", true
	case len(r.Key) > 0:
		return string(r.Key), true
	}
	if job, err := core.DecodeAny(r.Value); err == nil {
		key = job.Meta.PartitionKey()
	}
	return key, key != ""
}

// advanceLocked lets the next record of a line go on when its first one is finished.
// s.mu is held.
func (s *source) advanceLocked(e *entry) {
	l, p := e.line, e.part
	switch {
	case l == nil:
	case len(l.waiting) == 0:
		delete(p.lines, l.key)
	default:
		next := l.waiting[0]
		l.waiting[0] = nil
		l.waiting = l.waiting[1:]
		p.behind--
		s.readyLocked(next)
		wake(s.wake)
	}
}

// readyLocked lets a record of the jobs' topic be handed out, once it is due. s.mu is held.
func (s *source) readyLocked(e *entry) {
	switch {
	case e.part.gone || e.part.revoking:
	case e.hold != nil && e.hold.Due > time.Now().UnixMilli():
		s.window.Add(time.UnixMilli(e.hold.Due), e)
	default:
		e.part.putBack(e)
	}
}
