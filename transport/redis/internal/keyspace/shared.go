package keyspace

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Workers of other programs may read the lists that their producers write, and cannot read an envelope.
// So a queue of their messages keeps its envelopes in lists and a delay set of its own.

// shareForeign makes the keys of the config the other programs' keys. Envelopes go to the lists named own.
func (k *Keys) shareForeign(n Naming, own string) {
	k.Lists, k.Routes = readyLists(own, "", n.Levels)
	k.firstForeign = len(k.Lists) + 1
	if n.Priority != "" {
		k.Lists = append(k.Lists, n.Priority)
	}
	k.Ready = cmp.Or(n.Ready, n.Queue)
	k.Lists = append(k.Lists, k.Ready)
	k.SharedRoutes = digit(len(k.Lists))
	for _, lower := range n.Lower {
		if rest, ok := strings.CutPrefix(lower, n.Queue); ok {
			lower = k.Ready + rest
		}
		if !n.Cluster || Slot(lower) == k.Slot { // a script cannot reach the other slots
			k.Lists = append(k.Lists, lower)
		}
	}
}

// shareMixed adds the list own for the envelopes that were made from plain messages. Other envelopes stay
// where their producers put them.
func (k *Keys) shareMixed(own string) {
	k.Lists = slices.Insert(k.Lists, 0, own)
	k.Routes = strings.Map(func(r rune) rune { return r + 1 }, k.Routes)
	k.SharedRoutes = k.Routes
	k.originList = 1
}

func digit(n int) string { return string(rune('0' + n)) }

// These marks are in every envelope, and in those that have a core.Origin. lib.lua looks for them too.
const (
	envelopeMark = `"jobType"`
	originMark   = `,"origin":{"route":`
)

// isForeignMessage reports whether a body of unknown source is to return to the other programs' list.
func (k *Keys) isForeignMessage(body []byte) bool {
	return k.firstForeign != 0 && !bytes.Contains(body, []byte(envelopeMark))
}

func (k *Keys) usesOriginList(body []byte) bool {
	return k.originList != 0 && bytes.Contains(body, []byte(originMark))
}

// ScriptRoutes is the argument of push_by_priority in lib.lua.
func (k *Keys) ScriptRoutes() string {
	switch {
	case k.originList != 0:
		return k.Routes + ":" + digit(k.originList)
	case k.firstForeign != 0:
		return k.Routes + "/" + k.SharedRoutes
	}
	return k.Routes
}

// ListForMessage returns the 1-based number of the ready list to which a job is published.
func (k *Keys) ListForMessage(m core.Message) int {
	if k.usesOriginList(m.Body) {
		return k.originList
	}
	return k.ListFor(m.Priority)
}

// IsForeign reports whether the list with a 1-based number holds only other programs' messages.
func (k *Keys) IsForeign(list int) bool { return k.firstForeign != 0 && list >= k.firstForeign }

// ReadyNumber returns the 1-based number of Ready.
func (k *Keys) ReadyNumber() int { return slices.Index(k.Lists, k.Ready) + 1 }

// DelaySets returns Delay, and SharedDelay if there is one.
func (k *Keys) DelaySets() []string {
	if k.SharedDelay == "" {
		return []string{k.Delay}
	}
	return []string{k.Delay, k.SharedDelay}
}

// OwnsShared reports whether a member of SharedDelay is for this queue. Sidekiq keeps the delayed jobs
// of all queues in one set, and names the queue in each. promote_shared.lua has the same rule.
func (k *Keys) OwnsShared(body []byte) bool {
	members := rawjson.MemberMap(body)
	var queue string
	if members["jid"] == nil || json.Unmarshal(members["queue"], &queue) != nil {
		return true
	}
	return strings.HasSuffix(":"+k.Ready, ":queue:"+queue) // a namespace may precede it
}

// MaxSeconds is the lowest score that is not in seconds. As milliseconds it is in 1973.
const MaxSeconds = 1e11

// DueMicros returns the due time of a score in one of the DelaySets, in Unix microseconds.
func (k *Keys) DueMicros(score float64) float64 {
	if score < MaxSeconds {
		return score * 1e6
	}
	return score * float64(k.ScoreUnit)
}
