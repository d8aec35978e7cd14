package settle

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

// This file settles the jobs of a keyed queue. Such a queue keeps its jobs in groups, one for each key and priority.
// Its processing list has entries: each is a job's body behind a header that names the group. See script/keys.lua.
// An entry is ordered if the later jobs of its key must wait until it has ended.

// entryOf returns a delivery's element of the processing list. The queue must be keyed.
func entryOf(d *lease.Delivery) keyspace.Entry { return keyspace.Entry(d.Stored.(string)) }

// storedBody returns a delivery's body as the processing list has it, without the header of an entry.
func storedBody(k *keyspace.Keys, d *lease.Delivery) string {
	if k.Keyed {
		return entryOf(d).Body()
	}
	return d.Stored.(string)
}

// elementWithBody returns a delivery's element of the processing list, with envelope as its body. An entry keeps its header.
func elementWithBody(k *keyspace.Keys, d *lease.Delivery, envelope []byte) any {
	if k.Keyed {
		return entryOf(d).WithBody(envelope)
	}
	return string(envelope)
}

// requeuesAtFront reports whether the job returns to the front of its group. A released job always does.
// A retry or deferral with StaysFirst does so only if its entry is ordered. An entry is not ordered
// if it was stored before the queue had an ordering.
func (it *item) requeuesAtFront(k *keyspace.Keys) bool {
	if !k.Keyed {
		return false
	}
	if it.Verdict == core.VerdictRelease {
		return true
	}
	return it.StaysFirst && entryOf(it.d).IsOrdered()
}

// encodeRequeueAtFront returns the settle script's operation code and the new entry for a job that returns to the front
// of its group. The group then waits for the job's delay.
//
// A suffix of the code changes the job's crash count, which is stored under the hash of its body. A retry or deferral
// clears the count. If a release changes the entry, crashSuffix says whether to move the count or to clear it.
func (it *item) encodeRequeueAtFront(k *keyspace.Keys, crashSuffix string) (op string, next any) {
	// Start from the entry as it was claimed. Isolate raises the crash count in the stored body before a suspected poison job
	// runs, and may have done so although it returned an error. Writing the claimed entry back undoes that.
	next = it.d.Claimed
	if it.Next != nil {
		next = elementWithBody(k, it.d, it.Next)
	}
	switch {
	case it.BlocksKey, it.Verdict == core.VerdictRetry:
		// Record that the group waits for this job, and list the key as blocked.
		return opGroupBlock + suffixClearCrashes + keyqueue.JobID(it.Next), next
	case it.Verdict == core.VerdictDefer:
		// Record that the group waits for this job, but do not list the key as blocked.
		return opGroupHold + suffixClearCrashes + keyqueue.JobID(it.Next), next
	case next == it.d.Stored:
		// The entry is unchanged, so its crash count stays under the same hash.
		return opGroupFront, next
	}
	return opGroupFront + crashSuffix, next
}

// makesKeysClaimable reports whether settling items may make a key claimable, at once or after a delay. That happens when a job
// returns to its group, and when an ordered job ends, which lets the next job of its key start.
func (s *Settler) makesKeysClaimable(items []item) bool {
	k := s.q.Keys
	if !k.Keyed {
		return false
	}
	return slices.ContainsFunc(items, func(it item) bool {
		return it.requeuesAtFront(k) || entryOf(it.d).IsOrdered()
	})
}
