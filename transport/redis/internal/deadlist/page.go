// Package deadlist pages through a dead-letter list, removes or replays its entries, and
// holds the replay lock.
package deadlist

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
	"github.com/goconsumer/consumer/transport/redis/internal/publish"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// FirstPageSize is small because the size of the entries is not known yet.
const FirstPageSize = 4

const pageBytes = 4 << 20

// NextPageSize returns the size of the page after one of n entries and this many bytes.
// It keeps a page near 4 MiB, so that large entries do not exhaust memory.
func NextPageSize(n, bytes int) int {
	return max(min(int(pageBytes*int64(n)/int64(bytes+1)), 8*n, 1000), 1)
}

// Visit passes n entries of a list to visit, in pages, starting at an offset. Positions count from the
// tail, so new entries at the head do not shift them.
func Visit(ctx context.Context, q *broker.Queue, key string, offset, n int64, visit func(deadletter.Page) error) error {
	for size := FirstPageSize; n > 0; {
		records, err := readPage(ctx, q, key, offset, min(int64(size), n))
		if err != nil || len(records) == 0 {
			return q.WrapSetup("read "+key, err)
		}
		p, total := &page{q: q, key: key, offset: offset, removedByIndex: map[int]bool{}}, 0
		for _, record := range records {
			entry := deadletter.Read([]byte(record))
			entry.Native = len(p.entries)
			p.entries = append(p.entries, entry)
			total = total + len(record)
		}
		if err := visit(p); err != nil {
			return err
		}
		n -= int64(len(p.entries))
		offset += int64(len(p.entries) - len(p.removedByIndex))
		size = NextPageSize(len(p.entries), total)
	}
	return nil
}

// readPage limits the bytes on the server, because large entries may follow small ones.
func readPage(ctx context.Context, q *broker.Queue, key string, offset, n int64) ([]string, error) {
	records, err := script.ReadPage.Run(ctx, q.Client(), []string{key}, offset, n, pageBytes).StringSlice()
	if _, refused := errors.AsType[goredis.Error](err); refused { // a read-only user may not run scripts
		records, err = q.Client().LRange(ctx, key, -offset-n, -offset-1).Result()
		slices.Reverse(records)
	}
	return records, err
}

// page is a range of a list, oldest first. An entry's Native is its index in the page.
type page struct {
	q   *broker.Queue
	key string
	// offset is the number of older entries that remain in the list.
	offset         int64
	entries        []*deadletter.Entry
	removedByIndex map[int]bool
}

var _ deadops.Mover = (*page)(nil)

func (p *page) Entries() []*deadletter.Entry { return p.entries }

func (p *page) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	err := library.Forget(ctx, p.q, entries, func(e *deadletter.Entry) []byte { return rawjson.MemberMap(e.Stored)["job"] })
	if err != nil {
		return 0, err
	}
	return p.remove(ctx, entries, make([][]byte, len(entries)), "")
}

// Move replaces entries with jobs in a colocated queue. Jobs of one priority keep their order.
func (p *page) Move(ctx context.Context, to deadops.Target, entries []*deadletter.Entry, msgs []core.Message) (moved int, err error) {
	target, ok := to.(*publish.Publisher)
	if !ok || !target.Queue.Colocated(p.q) {
		return 0, errors.ErrUnsupported
	}
	if p.q.HasRecords || target.Queue.HasRecords {
		return 0, errors.ErrUnsupported // A publish and a removal update the records.
	}
	k := target.Queue.Keys
	groups, bodies := make([][]*deadletter.Entry, len(k.Lists)), make([][][]byte, len(k.Lists))
	for i, m := range msgs {
		list := k.ListForMessage(m) - 1
		groups[list] = append(groups[list], entries[i])
		bodies[list] = append(bodies[list], k.WithPHPFields(m.Body, 0))
	}
	err = target.WhileOpen(func() error {
		for list, group := range groups {
			n, err := p.remove(ctx, group, bodies[list], k.Lists[list])
			moved += n
			if err != nil {
				return err
			}
		}
		return nil
	})
	return moved, err
}

// remove deletes entries in atomic chunks. If ready names a list, it pushes the bodies there.
func (p *page) remove(ctx context.Context, entries []*deadletter.Entry, bodies [][]byte, ready string) (total int, err error) {
	for len(entries) > 0 {
		n := 0
		for size := 0; n < min(len(entries), script.MaxBatch) && size < script.MaxBatchBytes; n++ {
			size += len(entries[n].Stored) + len(bodies[n])
		}
		removed, err := p.removeChunk(ctx, entries[:n], bodies[:n], ready)
		total += removed
		if err != nil {
			return total, err
		}
		entries, bodies = entries[n:], bodies[n:]
	}
	return total, nil
}

// removeChunk makes one script call. It ignores cancellation, which would hide the outcome.
func (p *page) removeChunk(ctx context.Context, entries []*deadletter.Entry, bodies [][]byte, ready string) (int, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CommandTimeout)
	defer cancel()
	keys, op := []string{p.key}, "remove entries of "+p.key
	if ready != "" {
		keys, op = append(keys, ready), "move entries of "+p.key+" to "+ready
	}
	positions := p.positions()
	position := func(i int) int64 { return positions[entries[i].Native.(int)] }
	args := append(make([]any, 0, 3+3*len(entries)), position(0), position(len(entries)-1), rand.Text())
	for i, e := range entries {
		args = append(args, position(i), e.Stored)
		if ready != "" {
			args = append(args, bodies[i])
		}
	}
	codes, err := "", fault.At(fault.RedisTakeAsked)
	if err == nil {
		codes, err = script.RemoveDead(ctx, p.q.Client(), keys, args...)
	}
	if err == nil {
		err = fault.At(fault.RedisTaken)
	}
	if err != nil {
		return 0, p.q.WrapSetup(op, err)
	}
	for _, e := range entries {
		p.removedByIndex[e.Native.(int)] = true
	}
	return strings.Count(codes, string(script.OK)), nil
}

// positions returns each entry's current distance from the tail of the list.
func (p *page) positions() []int64 {
	positions := make([]int64, len(p.entries))
	next := p.offset
	for i := range positions {
		positions[i] = next
		if !p.removedByIndex[i] {
			next++
		}
	}
	return positions
}
