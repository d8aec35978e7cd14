package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// replayLock makes a replay to another cluster or transport exclusive. No transaction
// covers such a replay, so a fenced writer could publish jobs that it cannot mark. The
// lock is the assignment of the state partition in a group named after the dead-letter
// topic; a crashed owner keeps it until its session expires.
type replayLock struct {
	client  *kgo.Client
	held    atomic.Bool
	changed chan struct{} // cap 1: held may have changed
}

const (
	lockSession = 6 * time.Second // the least that brokers allow by default
	// lockTimeout covers the session of a crashed owner and the group's first rebalance.
	lockTimeout = lockSession + 6*time.Second
)

// lock waits up to lockTimeout for the replay lock.
func (l *Store) lock(ctx context.Context) (*replayLock, error) {
	k := &replayLock{changed: make(chan struct{}, 1)}
	setHeld := func(held bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, parts map[string][]int32) {
			if slices.Contains(parts[l.DeadState()], statePartition) {
				k.held.Store(held)
				notify.Wake(k.changed)
			}
		}
	}
	var err error
	k.client, err = l.Client("dead-letters",
		kgo.ConsumerGroup(l.Dead()),
		kgo.ConsumeTopics(l.DeadState()),
		kgo.Balancers(kgo.CooperativeStickyBalancer()), // leaves the partition with its owner
		kgo.SessionTimeout(lockSession), kgo.HeartbeatInterval(lockSession/6),
		kgo.DisableAutoCommit(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()),
		kgo.FetchMaxBytes(1), kgo.FetchMaxPartitionBytes(1),
		kgo.OnPartitionsAssigned(setHeld(true)), kgo.OnPartitionsRevoked(setHeld(false)), kgo.OnPartitionsLost(setHeld(false)),
	)
	if err != nil {
		return nil, err
	}
	if !k.await(ctx) {
		k.client.Close()
		return nil, l.errLocked()
	}
	return k, nil
}

// await waits up to lockTimeout and reports whether the lock is held.
func (k *replayLock) await(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for !k.held.Load() {
		if !notify.Wait(ctx, k.changed) {
			return false
		}
	}
	return true
}

// awaitUnlocked waits up to lockTimeout until no other replay holds the lock.
func (l *Store) awaitUnlocked(ctx context.Context, adm *cluster.Admin) error {
	group := l.Dead()
	for until := time.Now().Add(lockTimeout); ; {
		groups, err := adm.DescribeGroups(ctx, group)
		if groupErr := groups[group].Err; err == nil && groupErr != nil && !errors.Is(groupErr, kerr.GroupIDNotFound) {
			err = groupErr
		}
		brokerErr, _ := errors.AsType[*kerr.Error](err)
		switch {
		case err == nil && len(groups[group].Members) == 0:
			return nil
		case err == nil || (brokerErr != nil && brokerErr.Retriable): // the coordinator is not up yet
			err = cmp.Or(err, l.errLocked())
		default:
			return cluster.Wrap("look for other dlq commands in group "+group, err)
		}
		if time.Now().After(until) || !wait.Sleep(ctx, lockSession/20) {
			return err
		}
	}
}

func (l *Store) errLocked() error {
	return fmt.Errorf("another replay of the dead letters in topic %s is running: wait for it to finish and try again", l.Dead())
}
