package keyspace

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
)

// KeyedSuffix ends the id of a consumer whose processing list holds entries instead of bodies.
const KeyedSuffix = "~keys"

// Groups holds the names of the keys of a keyed queue. script/keys.lua describes them.
type Groups struct {
	Jobs, Ranges, Turns, Large, Held, Blocked, Signal, Fence string
	// Prefix starts all of them.
	Prefix string
}

// groupsInfix follows the name of the normal ready list in those names, so ACLs for that list cover them.
const groupsInfix = ":keys:"

func newGroups(ready string) Groups {
	p := ready + groupsInfix
	return Groups{
		Jobs: p + "jobs", Ranges: p + "ranges", Turns: p + "turns", Large: p + "large",
		Held: p + "held", Blocked: p + "blocked", Signal: p + "signal", Fence: p + "fence",
		Prefix: p,
	}
}

// After returns the KEYS of a script that uses the groups.
func (g Groups) After(others ...string) []string {
	return slices.Concat(others, []string{g.Jobs, g.Ranges, g.Turns, g.Large, g.Held, g.Blocked, g.Signal, g.Fence})
}

// IsKeyedConsumer reports whether a consumer's id has KeyedSuffix.
func IsKeyedConsumer(id string) bool { return strings.HasSuffix(id, KeyedSuffix) }

// HasKeyedConsumer reports whether one of some consumers files the jobs of this queue under keys.
func (k *Keys) HasKeyedConsumer(ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return IsKeyedConsumer(id) && k.SharesReadyList(id) })
}

// The header of an entry has these parts:
//
//	1 byte     f for a message from another program's list, or else e
//	13 digits  the due time in Unix milliseconds, which only statistics use
//	1 byte     the length of the group's name
//	the name   1 to 5 for a priority from critical to low, or o for an ordering key; and then the key
const (
	foreignMark, envelopeEntryMark = 'f', 'e'
	orderedMark                    = 'o'
	groupOffset                    = 15
	lastDueMillis                  = 9_999_999_999_999
)

// Entry is a job with the header that files it under its key.
type Entry string

// Header returns the start of the entry for a job of the ready list with a 1-based number.
func (k *Keys) Header(list int, key string, isOrdered bool, due time.Time) []byte {
	kind := envelopeEntryMark
	if k.IsForeign(list) {
		kind = foreignMark
	}
	mark := byte('1' + slices.Index(core.Priorities(), k.priorityOf(list)))
	if isOrdered && key != "" {
		mark = orderedMark
	}
	if due.IsZero() {
		due = time.Now()
	}
	header := fmt.Appendf(make([]byte, 0, groupOffset+1+len(key)), "%c%013d", kind, min(max(due.UnixMilli(), 0), lastDueMillis))
	header = append(header, byte(1+len(key)), mark)
	return append(header, key...)
}

// priorityOf also ranks the lists that no priority is published to.
func (k *Keys) priorityOf(list int) core.Priority {
	p, ok := k.listPriority(list)
	switch {
	case ok:
		return p
	case list == k.ReadyNumber() || list == k.ListFor(core.PriorityNormal) || list == k.originList:
		return core.PriorityNormal
	case list < k.ReadyNumber():
		return core.PriorityMedium
	}
	return core.PriorityLow
}

// OrderedGroup returns the name of the group of an ordering key.
func OrderedGroup(key string) string { return string(orderedMark) + key }

// Header returns the part before the body.
func (e Entry) Header() string { return string(e[:groupOffset+int(e[groupOffset-1])]) }

// Body returns the job.
func (e Entry) Body() string { return string(e[len(e.Header()):]) }

// Key returns the key under which the job is filed.
func (e Entry) Key() string { return e.Header()[groupOffset+1:] }

// Group returns the name of its group.
func (e Entry) Group() string { return e.Header()[groupOffset:] }

// IsOrdered reports whether the later jobs of its key wait for it.
func (e Entry) IsOrdered() bool { return e[groupOffset] == orderedMark }

// ListOf returns the 1-based number of the ready list that corresponds to an entry.
func (k *Keys) ListOf(e Entry) int {
	switch {
	case e[0] == foreignMark:
		return k.ReadyNumber()
	case e.IsOrdered():
		return k.ListFor(core.PriorityNormal)
	}
	return k.ListFor(core.Priorities()[e[groupOffset]-'1'])
}

// WithBody returns the entry with an envelope in place of its body.
func (e Entry) WithBody(envelope []byte) string {
	return string(envelopeEntryMark) + e.Header()[1:] + string(envelope)
}
