package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/deadlist"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// erasePage is the most messages that one command of an erasure is asked for.
const erasePage = 250

var _ brokerops.Eraser = (*Driver)(nil)

// Erase implements brokerops.Eraser. It also reads the priority lists that b does not.
func (d *Driver) Erase(ctx context.Context, b core.Binding, e brokerops.Erasure) (held bool, err error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return false, err
	}
	unread, err := q.CountUnread(ctx)
	if len(unread) > 0 {
		b.Priority = core.PriorityLevels
		q, _, err = d.resolve(b)
	}
	if err != nil {
		return false, err
	}
	pass := &erasure{Erasure: e, queue: q}
	// The steps follow the path of a job, so one that moves on meanwhile is met by a later step.
	for _, step := range []func(context.Context) error{pass.findHeld, pass.eraseDelayed, pass.eraseListed, pass.eraseFiled, pass.findHeld} {
		err = step(ctx)
		if err != nil {
			return false, err
		}
	}
	return pass.held, nil
}

// erasure is one call of Erase.
type erasure struct {
	brokerops.Erasure
	queue *broker.Queue
	held  bool
}

func (e *erasure) wrap(err error) error {
	return e.queue.WrapSetup("erase jobs of "+e.queue.Binding.Queue, err)
}

// choose prepares the deletion of the matching jobs, and returns their indexes.
func (e *erasure) choose(jobs []transport.StoredJob) (indexes []int, _ error) {
	var matches []transport.StoredJob
	for i, job := range jobs {
		if e.Matches(job) {
			indexes = append(indexes, i)
			matches = append(matches, job)
		}
	}
	if len(matches) == 0 {
		return nil, nil
	}
	return indexes, e.Prepare(matches)
}

func (e *erasure) findHeld(ctx context.Context) error {
	return e.wrap(eachHeld(ctx, e.queue, func(job transport.StoredJob) {
		if e.Matches(job) {
			e.held = true
		}
	}))
}

// scan passes the pairs that ZSCAN or HSCAN returns to visit, in pages of a bounded size.
func (e *erasure) scan(read func(cursor uint64, count int64) *goredis.ScanCmd, visit func(pairs [][]string) error) error {
	count := deadlist.FirstPageSize
	for cursor := uint64(0); ; {
		texts, next, err := read(cursor, int64(count)).Result()
		if err != nil {
			return e.wrap(err)
		}
		err = visit(slices.Collect(slices.Chunk(texts, 2)))
		if err != nil || next == 0 {
			return err
		}
		size := slicex.Sum(texts, func(text string) int { return len(text) })
		count = min(deadlist.NextPageSize(len(texts)/2, size), erasePage)
		cursor = next
	}
}

func (e *erasure) eraseDelayed(ctx context.Context) error {
	for _, set := range e.queue.Keys.DelaySets() {
		read := func(cursor uint64, count int64) *goredis.ScanCmd {
			return e.queue.Client().ZScan(ctx, set, cursor, "", count)
		}
		err := e.scan(read, func(pairs [][]string) error { return e.eraseMembers(ctx, set, pairs) })
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseMembers takes pairs of a body and its score.
func (e *erasure) eraseMembers(ctx context.Context, set string, pairs [][]string) error {
	keys := e.queue.Keys
	isShared := set == keys.SharedDelay
	const latest = 1 << 53 // Another program may have written any score.
	var jobs []transport.StoredJob
	for _, pair := range pairs {
		body := []byte(pair[0])
		score, _ := strconv.ParseFloat(pair[1], 64) // The server has written it.
		due := time.UnixMicro(int64(min(max(keys.DueMicros(score), 0), latest)))
		if !isShared || keys.OwnsShared(body) {
			jobs = append(jobs, transport.StoredJob{Body: body, Due: due, Foreign: isShared && keys.IsForeign(keys.ReadyNumber())})
		}
	}
	chosen, err := e.choose(jobs)
	if err != nil || len(chosen) == 0 {
		return err
	}
	members := slicex.Map(chosen, func(i int) any { return jobs[i].Body })
	return e.wrap(e.queue.Client().ZRem(ctx, set, members...).Err())
}

func (e *erasure) eraseListed(ctx context.Context) error {
	for i, list := range e.queue.Keys.Lists {
		err := e.eraseFromList(ctx, list, e.queue.Keys.IsForeign(i+1))
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseFromList reads a page with matches again, which deletes them. A match that publishes have pushed
// beyond that page is deleted with a later one.
func (e *erasure) eraseFromList(ctx context.Context, list string, isForeign bool) error {
	keys := []string{list, e.queue.Keys.Erasures, e.queue.Keys.Groups.Fence}
	tombstone := rand.Text()
	var offset, erased int64
	var unwanted []any
	for {
		args := append([]any{offset, erased, erasePage, tombstone}, unwanted...)
		reply, err := script.EraseListed.Run(ctx, e.queue.Client(), keys, args...).Slice()
		if err != nil {
			return e.wrap(err)
		}
		offset = reply[0].(int64)
		erased = reply[1].(int64)
		read := int(reply[2].(int64))
		var jobs []transport.StoredJob
		for _, body := range reply[3].([]any) {
			jobs = append(jobs, transport.StoredJob{Body: []byte(body.(string)), Foreign: isForeign})
		}
		chosen, err := e.choose(jobs)
		if err != nil || read == 0 {
			return err
		}
		hasDeleted := read > len(jobs)
		if hasDeleted || len(chosen) > 0 {
			unwanted = nil
		}
		for _, i := range chosen {
			unwanted = append(unwanted, jobs[i].Body)
		}
		if len(chosen) == 0 {
			offset += int64(len(jobs))
		}
	}
}

// eraseFiled scans again if another erasure has renumbered entries meanwhile, because a scan can miss those.
func (e *erasure) eraseFiled(ctx context.Context) error {
	q := e.queue
	if !hasFiledJobs(ctx, q) {
		return nil
	}
	groups := map[string]bool{}
	read := func(cursor uint64, count int64) *goredis.ScanCmd {
		return q.Client().HScan(ctx, q.Keys.Groups.Jobs, cursor, "", count)
	}
	var before []any
	for {
		renumbered, err := q.Client().HMGet(ctx, q.Keys.Erasures, "renumbered").Result()
		if err != nil {
			return e.wrap(err)
		}
		if slices.Equal(renumbered, before) {
			return e.closeGaps(ctx, groups)
		}
		before = renumbered
		err = e.scan(read, func(pairs [][]string) error { return e.eraseEntries(ctx, pairs, groups) })
		if err != nil {
			return errors.Join(err, e.closeGaps(ctx, groups))
		}
	}
}

// eraseEntries takes pairs of a field and its entry, and adds the groups that it changes to groups.
func (e *erasure) eraseEntries(ctx context.Context, pairs [][]string, groups map[string]bool) error {
	keys := e.queue.Keys
	jobs := make([]transport.StoredJob, len(pairs))
	for i, pair := range pairs {
		entry := keyspace.Entry(pair[1])
		jobs[i] = transport.StoredJob{Body: []byte(entry.Body()), Foreign: keys.IsForeign(keys.ListOf(entry))}
	}
	chosen, err := e.choose(jobs)
	if err != nil || len(chosen) == 0 {
		return err
	}
	var args []any
	for _, i := range chosen {
		args = append(args, pairs[i][0], pairs[i][1])
		groups[strings.Clone(keyspace.Entry(pairs[i][1]).Group())] = true
	}
	return e.wrap(script.EraseFiled.Run(ctx, e.queue.Client(), keys.Groups.After(), args...).Err())
}

func (e *erasure) closeGaps(ctx context.Context, groups map[string]bool) (err error) {
	keys := e.queue.Keys.Groups.After(e.queue.Keys.Erasures)
	for group := range groups {
		for hasMore := true; hasMore && err == nil; {
			hasMore, err = script.CloseGaps.Run(ctx, e.queue.Client(), keys, group).Bool()
		}
	}
	return e.wrap(err)
}
