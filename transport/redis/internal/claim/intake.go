package claim

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

const (
	intakeBytes = 4 << 20
	// A worker that has lost a batch to another one pauses for up to maxYield, so that one of them goes on alone.
	maxYield = 50 * time.Millisecond
)

// errOvertaken means that the jobs that were read have left their list meanwhile.
var errOvertaken = errors.New("another worker has taken the jobs")

// RunIntake files the jobs of a keyed queue's ready lists under their keys, until ctx ends. It does not depend
// on free slots, so a job does not wait behind a backlog that has arrived earlier.
func RunIntake(ctx context.Context, q *broker.Queue, wakeOrder *lease.WakeOrder, h *health.Reporter, config Config) {
	watcher := newListWatcher(q.Keys.PriorityLists())
	conn, config := newBlockingConn(q, config, watcher)
	defer conn.Close()
	for ctx.Err() == nil {
		filed, err := FileNext(ctx, q)
		if err == nil && filed == 0 {
			h.Report(health.Intake, nil)
			awaitReadyJob(ctx, q, conn, watcher, config)
			wait.Sleep(ctx, wakeOrder.Delay(0))
		}
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errOvertaken):
			wait.Sleep(ctx, rand.N(maxYield))
		case err != nil:
			h.Report(health.Intake, err)
			wait.Sleep(ctx, min(config.Poll, broker.ShortBlock))
		default:
			h.Report(health.Intake, nil)
		}
	}
}

// awaitReadyJob returns when a ready list may have a job. BLMOVE from a list to the same end of it changes nothing.
func awaitReadyJob(ctx context.Context, q *broker.Queue, conn *broker.BlockingConn, watcher *listWatcher, config Config) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		if notify.Wait(waiting, watcher.changed) {
			stop()
		}
	}()
	lasting := context.WithoutCancel(ctx)
	var err error = goredis.Nil
	for errors.Is(err, goredis.Nil) && waiting.Err() == nil {
		conn.Do(waiting.Done(), func(client *goredis.Client) {
			var found bool
			found, err = watcher.hasJobs(lasting, client)
			if !found && err == nil {
				err = client.Do(lasting, "BLMOVE", q.Keys.Ready, q.Keys.Ready, "RIGHT", "RIGHT", broker.Seconds(watcher.timeout(config))).Err()
			}
		})
	}
	// FileNext finds out whether an error lasts. A full server refuses BLMOVE, but not that script.
	if err != nil && waiting.Err() == nil {
		wait.Sleep(waiting, min(config.Poll, broker.ShortBlock))
	}
}

// FileNext files one batch of each ready list, and returns the number of jobs.
func FileNext(ctx context.Context, q *broker.Queue) (filed int, err error) {
	numbers, err := filledLists(ctx, q)
	if err != nil {
		return 0, q.Wrap("read "+q.Keys.Ready, err)
	}
	for _, number := range numbers {
		n, err := fileBatch(ctx, q, number)
		filed += n
		if err != nil {
			return filed, err
		}
	}
	return filed, nil
}

// IsOvertaken reports whether FileNext has lost a batch to another worker.
func IsOvertaken(err error) bool { return errors.Is(err, errOvertaken) }

// filledLists returns the 1-based numbers of the ready lists that may have jobs.
func filledLists(ctx context.Context, q *broker.Queue) (numbers []int, err error) {
	if len(q.Keys.Lists) == 1 {
		return []int{1}, nil
	}
	pipe := q.Client().Pipeline()
	for _, list := range q.Keys.Lists {
		pipe.LLen(ctx, list)
	}
	lengths, err := pipe.Exec(ctx)
	for i, length := range lengths {
		if length.(*goredis.IntCmd).Val() > 0 {
			numbers = append(numbers, i+1)
		}
	}
	return numbers, err
}

func fileBatch(ctx context.Context, q *broker.Queue, number int) (int, error) {
	k := q.Keys
	list := k.Lists[number-1]
	bodies, err := script.ReadPage.Run(ctx, q.Client(), []string{list}, 0, script.MaxBatch, intakeBytes).StringSlice()
	if err != nil || len(bodies) == 0 {
		return 0, q.Wrap("read "+list, err)
	}
	args := make([]any, 1, 1+len(bodies))
	for _, body := range bodies {
		key, due, err := q.Binding.KeyOf(ctx, &core.Delivery{Body: []byte(body), Foreign: k.IsForeign(number)})
		if err != nil && len(args) == 1 {
			return 0, fmt.Errorf("find the key of the next message in %s: %w", list, err)
		}
		if err != nil {
			break
		}
		args = append(args, k.Header(number, key, q.Binding.Ordering == core.OrderingKey, due))
	}
	args[0] = digestOf(bodies[:len(args)-1])
	filed, err := script.IntakeKeys.Run(ctx, q.Client(), k.Groups.After(list), args...).Int()
	if err == nil && filed == 0 {
		return 0, errOvertaken
	}
	return filed, q.Wrap("file the jobs of "+list+" under their keys", err)
}

// digestOf takes the bodies oldest first, and hashes them in the order of their list.
func digestOf(bodies []string) string {
	digest := sha1.New()
	for i, body := range slices.Backward(bodies) {
		digest.Write([]byte(body))
		if i > 0 {
			digest.Write([]byte{0})
		}
	}
	return hex.EncodeToString(digest.Sum(nil))
}
