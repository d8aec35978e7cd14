package settle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// Settle implements core.Source. It splits the batch into calls of settle.lua.
func (s *Settler) Settle(batch []core.Settlement, done func(i int, err error)) {
	if !s.enqueue(func() { s.settleBatch(batch, done) }) {
		for i := range batch {
			done(i, core.ErrClosed)
		}
	}
}

// item is a settlement with its index in the batch.
type item struct {
	core.Settlement
	index int
	d     *lease.Delivery
}

// ackOnly reports whether the job only has to leave the processing list.
func (it *item) ackOnly() bool { return it.Verdict == core.VerdictDone && it.d.Found.N == 0 }

// sortKey puts plain acknowledgements first and in claim order, so that one LTRIM removes
// them. Releases go last and newest first, so that the oldest ends up next to run.
func (it *item) sortKey() (group int, order int64) {
	switch {
	case it.ackOnly():
		return 0, it.d.Order
	case it.Verdict == core.VerdictRelease:
		return 2, -it.d.Order
	}
	return 1, it.d.Order
}

func (s *Settler) settleBatch(batch []core.Settlement, done func(i int, err error)) {
	items := make([]item, len(batch))
	for i, b := range batch {
		items[i] = item{b, i, b.D.Native.(*lease.Delivery)}
	}
	slices.SortFunc(items, func(a, b item) int {
		groupA, orderA := a.sortKey()
		groupB, orderB := b.sortKey()
		return cmp.Or(groupA-groupB, cmp.Compare(orderA, orderB))
	})
	for len(items) > 0 {
		n := 0
		for size := 0; n < min(len(items), script.MaxBatch) && size < script.MaxBatchBytes; n++ {
			size += len(items[n].d.Body) + len(items[n].Next)
		}
		s.settleChunk(items[:n], done)
		items = items[n:]
	}
}

// settleChunk settles items in one call and reports each of them once.
func (s *Settler) settleChunk(items []item, done func(i int, err error)) {
	// At most one owner is live, because a new consumer registers only after a loss.
	live := slices.IndexFunc(items, func(it item) bool { return !it.d.Owner.IsLost() })
	c, failed := items[max(live, 0)].d.Owner, false
	fail := func(err error) {
		failed = true
		if c.IsLost() {
			err = core.ErrStale
		}
		for _, it := range items {
			done(it.index, err)
		}
	}
	if live < 0 {
		fail(core.ErrStale)
		return
	}
	if err := s.flush(c); err != nil { // the pending call may cover the same jobs
		fail(err)
		return
	}
	items = slices.DeleteFunc(items, func(it item) bool {
		known, err := knownResult(it.d)
		if known {
			done(it.index, err)
		}
		return known
	})
	if len(items) == 0 {
		return
	}
	args, err := s.encodeArgs(c, items)
	if err == nil {
		err = s.failRecords(items)
	}
	if err == nil {
		err = s.send(c, fault.RedisSettleAsked, &call{args: args, makesKeysClaimable: s.makesKeysClaimable(items), apply: func(r script.Reply) {
			if len(r.Dropped) > 0 {
				s.notices.Event(&core.Event{Kind: core.EventDeadOverflow, N: len(r.Dropped), IDs: r.Dropped})
			}
			for i, it := range items {
				// A later flush may deliver the reply after fail has already reported these items.
				if err := s.record(it.d, r.Codes[i], r.Error); !failed {
					done(it.index, err)
				}
			}
		}})
	}
	if err != nil {
		fail(err)
	}
}

// failRecords tells a library of the dead letters that its worker may not have seen, such as a job that is too
// large. It precedes the settlement, which is not repeated after a crash.
func (s *Settler) failRecords(items []item) error {
	var letters []*core.DeadRecord
	for _, it := range items {
		if it.Verdict == core.VerdictDead && it.Dead.Job != nil {
			letters = append(letters, it.Dead)
		}
	}
	return library.Fail(context.Background(), s.q, letters)
}

// encodeArgs returns the script's ARGV for sorted items.
func (s *Settler) encodeArgs(c *lease.Consumer, items []item) ([]any, error) {
	acks, policy := 0, s.q.Binding.DeadLetters
	for acks < len(items) && items[acks].ackOnly() {
		acks++
	}
	args := make([]any, 0, 6+acks+4*(len(items)-acks))
	args = append(args, c.ID, nil, acks, policy.MaxLen, policy.OnFull == core.OnFullDropOldest, s.q.Keys.ScoreUnit)
	for _, it := range items[:acks] {
		args = append(args, it.d.Stored)
	}
	for _, it := range items[acks:] {
		op, next, arg, err := it.encode(s.q.Keys)
		if err != nil {
			return nil, err
		}
		args = append(args, op, it.d.Stored, next, arg)
	}
	return args, nil
}

// encode returns the item's operation as settle.lua defines it. A release without progress keeps
// the job's crash count, and every other settlement clears it.
func (it *item) encode(k *keyspace.Keys) (op string, next any, arg int64, err error) {
	var clearCount, moveCount string // suffixes of the operation
	if it.d.Found.N > 0 {
		clearCount = suffixClearCrashes
		moveCount = suffixMoveCrashes
	}
	if it.Progressed {
		moveCount = clearCount
	}
	if it.requeuesAtFront(k) {
		op, next = it.encodeRequeueAtFront(k, moveCount)
		return op, next, script.Micros(it.Delay), nil
	}
	switch it.Verdict {
	case core.VerdictDone:
		return opDone + clearCount, "", 0, nil
	case core.VerdictRetry, core.VerdictDefer:
		body := it.Next
		if body == nil {
			body = []byte(storedBody(k, it.d))
		}
		body = k.WithPHPFields(k.WithListPriority(body, it.d.List), 1)
		if keyqueue.DelayOutsideKey(&it.Settlement) <= 0 {
			return opPushBack + clearCount, body, int64(k.ListForJob(body)), nil
		}
		return opDelay + clearCount, body, script.Micros(it.Delay), nil
	case core.VerdictDead:
		if it.Dead == nil {
			return "", nil, 0, errors.New("dead-letter settlement has no record")
		}
		if it.Dead.Job == nil {
			arg = 1
		}
		return opDeadLetter + clearCount, deadletter.Append(nil, k.RecordWithListPriority(it.Dead, it.d.List)), arg, nil
	case core.VerdictRelease:
		next = it.d.Claimed // undoes an Isolate that ran but returned an error
		if it.Next != nil {
			next = it.Next
		}
		list := it.d.List
		if list == 0 || (it.Next != nil && k.IsForeign(list)) {
			list = k.ListForJob(it.d.Body)
		}
		if next == it.d.Stored && !it.Progressed {
			moveCount = ""
		}
		return opPushFront + moveCount, next, int64(list), nil
	}
	return "", nil, 0, fmt.Errorf("unknown verdict %d", it.Verdict)
}
