// Package keyspace names the Redis keys of a queue and maps priorities to its ready lists.
package keyspace

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Naming selects the key names of a queue. The hashtag style puts the queue name in a Cluster
// hash tag, Plain omits the braces, and Swoolefy uses the keys of the PHP framework of that name.
type Naming struct {
	Queue, Prefix, DeadPrefix    string
	Plain, Swoolefy              bool   // the key style; neither means hashtag
	Levels                       bool   // priority: levels
	Ready, Priority, Delay, Dead string // optional overrides
	Content                      core.Content
	Lower                        []string // see core.Binding.LowerQueues
	Cluster                      bool
	Keyed                        bool // see core.Binding.IsKeyed
}

// Keys holds the key names of one queue. [Keys.Objects] describes their contents.
type Keys struct {
	Lists []string // the ready lists, highest priority first
	Ready string   // the list of Lists in which other programs put jobs of normal priority
	// Routes has a digit for each priority from critical to low: the 1-based number of its
	// list. It is a single digit if priorities are ignored.
	Routes string

	Delay     string
	ScoreUnit int64 // microseconds per unit of a score in Delay
	Dead      string
	DeadRaw   string // dead letters that are not jobs; equals Dead in the hashtag style

	// SharedDelay is the delay set of other programs that read Ready, or "". SharedRoutes is Routes for
	// its jobs.
	SharedDelay, SharedRoutes string
	firstForeign              int // number of the first list with only other programs' messages, or 0
	originList                int // number of the list for envelopes with an origin, or 0 if they use Routes

	Members, Leases, Recovered, Crashes, Wakeup, Paused string
	Processing, Sequence                                string // a consumer's id completes these key prefixes
	AnyProcessing                                       string // prefix of the processing lists of all queues

	// Erasures tells concurrent erasures that jobs have changed their positions. No worker uses it.
	Erasures string

	// Keyed means that workers take their jobs from Groups. Any queue may have jobs there from an earlier config.
	Keyed  bool
	Groups Groups

	// IDSuffix ends the consumer ids of a custom ready list. Processes with the same queue
	// name share the bookkeeping keys even if their ready lists differ.
	IDSuffix string
	Slot     int  // Cluster hash slot
	swoolefy bool // PHP workers share the keys
}

// New returns the keys of a queue.
func New(n Naming) *Keys {
	tagged := "{" + n.Queue + "}"
	if n.Plain {
		tagged = n.Queue
	}
	name := func(part string) string { return n.Prefix + ":" + part + ":" + tagged }
	k := &Keys{
		Ready:      name("ready"),
		Delay:      name("delay"),
		ScoreUnit:  1000,
		Dead:       n.DeadPrefix + tagged,
		Members:    name("members"),
		Leases:     name("consumers"),
		Recovered:  name("gone"),
		Crashes:    name("found"),
		Wakeup:     name("bell"),
		Erasures:   name("erasures"),
		Paused:     name("paused"),
		Processing: name("processing") + ":",
		Sequence:   name("seq") + ":",
		swoolefy:   n.Swoolefy,

		AnyProcessing: n.Prefix + ":processing:",
	}
	if n.Swoolefy {
		k.Ready = n.Queue
		k.Delay = n.Queue + ":retry_queue_sort"
		k.Dead = n.DeadPrefix + n.Queue
		k.ScoreUnit = 1_000_000
		n.Priority = cmp.Or(n.Priority, n.Queue+":priority_queue")
	}
	k.Ready = cmp.Or(n.Ready, k.Ready)
	k.Delay = cmp.Or(n.Delay, k.Delay)
	k.Dead = cmp.Or(n.Dead, k.Dead)
	k.DeadRaw = k.Dead
	if n.Plain || n.Swoolefy {
		k.DeadRaw += ":raw"
	}
	k.Lists, k.Routes = readyLists(k.Ready, n.Priority, n.Levels)
	if k.Ready != name("ready") {
		k.IDSuffix = suffixOf(k.Ready)
	}
	k.Slot = Slot(k.Leases)
	k.Keyed = n.Keyed
	k.Groups = newGroups(name("ready") + k.IDSuffix)
	own := name("ready")
	if k.IDSuffix != "" { // processes may have one queue name and different lists
		own = name("retry") + k.IDSuffix
	}
	switch {
	case n.Content == core.ContentForeign:
		k.shareForeign(n, own)
	case n.Content == core.ContentMixed && k.IDSuffix != "" && !n.Swoolefy: // Swoolefy reads envelopes
		k.shareMixed(own)
	}
	if k.SharedRoutes != "" && n.Delay != "" {
		k.SharedDelay = n.Delay
		k.Delay = name("delay") + k.IDSuffix
	}
	return k
}

func suffixOf(list string) string {
	sum := sha1.Sum([]byte(list))
	return "~" + hex.EncodeToString(sum[:4])
}

// Objects describes the keys. Kind is the Redis type.
func (k *Keys) Objects() []transport.Object {
	var objects []transport.Object
	add := func(kind, name, purpose string) {
		objects = append(objects, transport.Object{Kind: kind, Name: name, Purpose: purpose})
	}
	for i, list := range k.Lists {
		if k.IsForeign(i + 1) {
			add("list", list, "messages of other programs")
		} else {
			add("list", list, "ready jobs")
		}
	}
	if k.Keyed {
		add("hash", k.Groups.Jobs, "ready jobs under their keys")
		add("hash", k.Groups.Ranges, "the first and last job of each key")
		add("zset", k.Groups.Turns, "keys in the order of their turns")
		add("zset", k.Groups.Large, "keys with many jobs")
		add("hash", k.Groups.Held, "jobs that have returned to the front of their key")
		add("zset", k.Groups.Blocked, "keys whose first job has failed")
		add("stream", k.Groups.Signal, "wakes the workers when a key gets a turn")
	}
	if k.SharedDelay != "" {
		add("zset", k.SharedDelay, "delayed messages of other programs")
	}
	add("zset", k.Delay, "delayed jobs and retries, by due time")
	add("list", k.Processing+"<worker>", "jobs that a worker has claimed")
	add("list", k.Dead, "dead letters")
	if k.DeadRaw != k.Dead {
		add("list", k.DeadRaw, "dead letters that are not valid jobs")
	}
	add("zset", k.Leases, "worker leases")
	add("set", k.Members, "workers that may hold jobs")
	add("zset", k.Recovered, "recently recovered workers")
	add("hash", k.Crashes, "crash counts of jobs")
	add("string", k.Sequence+"<worker>", "a worker's last acknowledgement")
	add("list", k.Wakeup, "wakes a worker for an earlier due time")
	add("string", k.Paused, "exists while the queue is paused")
	return objects
}

// All returns every key and per-consumer prefix.
func (k *Keys) All() []string {
	all := slices.Concat(k.DelaySets(), []string{k.Members, k.Leases, k.Recovered, k.Crashes, k.Wakeup, k.Paused, k.Processing, k.Sequence}, k.DeadLists(), k.Lists)
	if k.Keyed {
		return k.Groups.After(all...)
	}
	return all
}

// DeadLists returns the dead-letter lists.
func (k *Keys) DeadLists() []string { return slices.Compact([]string{k.Dead, k.DeadRaw}) }

// Clash returns a key that has two uses, or "".
func (k *Keys) Clash() string {
	all := slices.Sorted(slices.Values(k.All()))
	for i, key := range all[1:] {
		if key == all[i] {
			return key
		}
	}
	return ""
}

// SharesReadyList reports whether a consumer reads the same ready list. Recovering any
// other consumer would requeue its jobs to the wrong list.
func (k *Keys) SharesReadyList(id string) bool {
	_, suffix, _ := strings.Cut(strings.TrimSuffix(id, KeyedSuffix), "~")
	return strings.TrimPrefix(k.IDSuffix, "~") == suffix
}

// OfLongerQueue reports whether Processing+id may belong to a queue whose name starts
// with this queue's name, as shop:mail starts with shop.
func (k *Keys) OfLongerQueue(id string) bool {
	if strings.HasSuffix(k.Processing, "}:") {
		return strings.Contains(id, "}:")
	}
	return strings.Contains(id, ":")
}

const slots = 16384

// Slot returns the Cluster hash slot of a key, or of its hash tag if it has one.
func Slot(key string) int {
	if _, rest, ok := strings.Cut(key, "{"); ok {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			key = tag
		}
	}
	crc := uint16(0) // CRC-16/XMODEM
	for i := range len(key) {
		crc ^= uint16(key[i]) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return int(crc) % slots
}
