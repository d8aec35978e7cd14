package doctor

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// This file has the checks for a list that other programs write.

// stranded finds the jobs that stay behind when another program takes its list back.
func (c *diagnosis) stranded(ctx context.Context) {
	k, client := c.q.Keys, c.q.Client()
	if c.q.Binding.Content != core.ContentForeign {
		return
	}
	serverNow := client.Time(ctx).Val()
	now := strconv.FormatInt(serverNow.UnixMilli(), 10)
	workers, err := client.ZCount(ctx, k.Leases, now, "+inf").Result()
	if err != nil || workers > 0 { // The check of permissions reports an error.
		return
	}
	counts := map[string]int64{k.Delay: client.ZCard(ctx, k.Delay).Val()}
	for i, list := range k.Lists {
		if !k.IsForeign(i + 1) {
			counts[list] = client.LLen(ctx, list).Val()
		}
	}
	var jobs int64
	var where []string
	for key, n := range counts {
		if n > 0 {
			jobs += n
			where = append(where, key)
		}
	}
	if jobs > 0 {
		slices.Sort(where)
		c.findings = append(c.findings, ownprefix.StrandedFinding(jobs, strings.Join(where, ", ")))
	}
}

// prioritySuffix matches a separator and a step, as Celery appends them to the name of a queue.
var prioritySuffix = regexp.MustCompile(`^[^[:alnum:]]+[0-9]$`)

// unreadSteps finds the lists of priority steps that the process does not read. It looks at a bounded number of keys.
func (c *diagnosis) unreadSteps(ctx context.Context) (found bool) {
	const pages, pageSize = 100, 10_000
	k, client := c.q.Keys, c.q.Client()
	if len(c.q.Binding.LowerQueues) == 0 || !Permits(ctx, c.q, "SCAN", "0") {
		return false
	}
	var lists []string
	for _, node := range c.q.Masters() {
		var cursor uint64
		for range pages {
			var keys []string
			keys, cursor = node.ScanType(ctx, cursor, keyspace.StartingWith(k.Ready), pageSize, "list").Val()
			lists = append(lists, keys...)
			if cursor == 0 {
				break
			}
		}
	}
	slices.Sort(lists)
	for _, list := range slices.Compact(lists) {
		if !slices.Contains(k.Lists, list) && prioritySuffix.MatchString(list[len(k.Ready):]) {
			found = true
			c.add("priority", transport.SeverityError, fmt.Sprintf("%d messages wait in %q", client.LLen(ctx, list).Val(), list),
				"the process does not read this list, so they never run", "set celery.priority_steps and celery.sep as in the producer's transport options")
		}
	}
	return found
}
