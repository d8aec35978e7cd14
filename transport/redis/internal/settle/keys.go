package settle

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

func entryOf(d *lease.Delivery) keyspace.Entry { return keyspace.Entry(d.Stored.(string)) }

// storedBody returns the job that the processing list has for a delivery.
func storedBody(k *keyspace.Keys, d *lease.Delivery) string {
	if k.Keyed {
		return entryOf(d).Body()
	}
	return d.Stored.(string)
}

// withBody returns the element of the processing list that has an envelope in place of a delivery's body.
func withBody(k *keyspace.Keys, d *lease.Delivery, envelope []byte) any {
	if k.Keyed {
		return entryOf(d).WithBody(envelope)
	}
	return string(envelope)
}

// returnsToKey reports whether the job goes to the front of its group. A job that was filed before its queue had an
// ordering does not hold up its group.
func (it *item) returnsToKey(k *keyspace.Keys) bool {
	return k.Keyed && (it.Verdict == core.VerdictRelease || (it.StaysFirst && entryOf(it.d).IsOrdered()))
}

// encodeReturn is encode for such a job.
func (it *item) encodeReturn(k *keyspace.Keys, moveCount string) (op string, next any) {
	next = it.d.Claimed // This undoes an Isolate that ran but returned an error.
	if it.Next != nil {
		next = withBody(k, it.d, it.Next)
	}
	switch {
	case it.BlocksKey, it.Verdict == core.VerdictRetry:
		return "H+" + keyqueue.JobID(it.Next), next
	case it.Verdict == core.VerdictDefer:
		return "h+" + keyqueue.JobID(it.Next), next
	case next == it.d.Stored:
		return "f", next
	}
	return "f" + moveCount, next
}

func (s *Settler) givesTurns(items []item) bool {
	k := s.q.Keys
	return k.Keyed && slices.ContainsFunc(items, func(it item) bool { return it.returnsToKey(k) || entryOf(it.d).IsOrdered() })
}
