package keyspace

import (
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
)

// readyLists returns Keys.Lists and Keys.Routes. A custom priority list replaces the three
// highest levels. It is read even without levels, because other producers rely on it.
func readyLists(ready, custom string, levels bool) (lists []string, routes string) {
	switch {
	case custom != "" && levels:
		return []string{custom, ready}, "11122"
	case custom != "":
		return []string{custom, ready}, "2"
	case levels:
		return []string{ready + ":critical", ready + ":high", ready + ":medium", ready, ready + ":low"}, "12345"
	}
	return []string{ready}, "1"
}

func (k *Keys) prioritized() bool { return len(k.Routes) > 1 }

// PriorityLists returns the ready lists except the normal one.
func (k *Keys) PriorityLists() []string {
	return slices.DeleteFunc(slices.Clone(k.Lists), func(list string) bool { return list == k.Ready })
}

// ListFor returns the 1-based number of a priority's ready list.
func (k *Keys) ListFor(p core.Priority) int {
	level := 0
	if k.prioritized() {
		level = slices.Index(core.Priorities(), p)
	}
	return int(k.Routes[level] - '0')
}

// ListForJob returns the 1-based number of a job's ready list.
func (k *Keys) ListForJob(body []byte) int {
	if k.usesOriginList(body) {
		return k.originList
	}
	if k.isForeignMessage(body) {
		return k.ReadyNumber()
	}
	if k.prioritized() {
		if job, err := core.Decode(body); err == nil {
			p, _ := job.Meta.Priority()
			return k.ListFor(p)
		}
	}
	return k.ListFor(core.PriorityNormal)
}

// listPriority returns the priority that a list implies, the lowest if it has several.
// ok is false for the normal list, for a list outside Routes and for 0, the unknown list.
func (k *Keys) listPriority(list int) (p core.Priority, ok bool) {
	level := strings.LastIndexByte(k.Routes, byte('0'+list))
	if !k.prioritized() || level < 0 || list == k.ListFor(core.PriorityNormal) {
		return 0, false
	}
	return core.Priorities()[level], true
}

// Unread returns the priority lists that a publisher with priority: levels writes and
// this binding does not read. Next to a custom ready list, such names may be other queues.
func (k *Keys) Unread() []string {
	if k.IDSuffix != "" {
		return nil
	}
	lists, _ := readyLists(k.Lists[k.ListFor(core.PriorityNormal)-1], "", true)
	own := k.All()
	return slices.DeleteFunc(lists, func(list string) bool { return slices.Contains(own, list) })
}
