package jobrecord

import (
	"slices"
	"strconv"
)

// StaleMessage belongs to a cancelled or replaced publish. It stays at the broker until a worker
// drops it. Stores index these messages by due time, so that queue sizes can leave them out. The
// index is derived from the records on each write, except that a message stays in it when its record
// prunes the publish. A message that leaves the broker unseen, or through a host that does not know
// the index, stays in it until a tracker finds the queue idle.
type StaleMessage struct {
	Process, Name string
	// Due is runAt, or the time of the write if that is later. Both are in Unix milliseconds.
	Due   int64
	runAt int64
}

// Stale reports whether p has a StaleMessage.
func (p Publish) Stale() bool { return p.Cancelled && !p.Finished }

// StaleMessages returns what the index must have for the entry.
func (entry *Entry) StaleMessages() (all []StaleMessage) {
	for _, e := range entry.Records {
		if !e.Stored() || e.Process == "" {
			continue
		}
		for _, list := range [...][]Publish{e.Publishes, e.prunedStale} {
			for _, p := range list {
				running := p.Current && e.State == StateActive
				if p.Stale() && !running {
					all = append(all, e.staleMessage(p))
				}
			}
		}
	}
	return all
}

func (e *Edit) staleMessage(p Publish) StaleMessage {
	name := e.Key() + SlotSeparator + strconv.FormatInt(p.Revision, 36) + ":" + strconv.FormatInt(p.Tag, 36)
	return StaleMessage{Process: e.Process, Name: name, Due: Later(p.RunAt, e.UpdatedAt).UnixMilli(), runAt: p.RunAt.UnixMilli()}
}

// UnindexPrunedMessage removes a message from the stale index, if a record has pruned its publish.
func (entry *Entry) UnindexPrunedMessage(s *Subject) {
	for _, e := range entry.Records {
		if e.Stored() && e.Process != "" && s.isBelowFloor(e.Floor) {
			e.DroppedStale = append(e.DroppedStale, e.staleMessage(Publish{Identity: s.Identity}))
			e.Changed = true
		}
	}
}

// StaleOnlyIn returns the messages of a list that the other list lacks. A later write to the same
// record does not move a message's due time.
func StaleOnlyIn(list, other []StaleMessage) (only []StaleMessage) {
	for _, m := range list {
		isSame := func(o StaleMessage) bool { return o.Name == m.Name && o.Process == m.Process && o.runAt == m.runAt }
		if !slices.ContainsFunc(other, isSame) {
			only = append(only, m)
		}
	}
	return only
}
