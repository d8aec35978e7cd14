package claim

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// turns is the state of a Receiver that claims from the groups of a keyed queue.
type turns struct {
	limits keyqueue.Limits
	woken  chan struct{} // capacity 1; a key may have a turn
	// wantsSignal asks the listener for one XREAD. It has capacity 1.
	wantsSignal chan struct{}
	isWaiting   atomic.Bool
	listener    sync.WaitGroup

	// Owned by Receive. isExhausted means that the latest claim has left no job that this source may take.
	isExhausted bool
	// restEnded fires when the first resting key gets a turn. It is nil if none rests.
	restEnded <-chan time.Time
}

func (r *Receiver) startTurns() {
	r.turns = &turns{woken: make(chan struct{}, 1), wantsSignal: make(chan struct{}, 1)}
	r.turns.listener.Go(r.listenForSignals)
}

// LimitKeys implements core.KeyLimiter.
func (r *Receiver) LimitKeys(remaining map[string]int) {
	if r.turns != nil && r.turns.limits.Set(remaining) {
		r.NoticeTurn()
	}
}

// NoticeTurn tells a keyed receiver that a key may have got a turn.
func (r *Receiver) NoticeTurn() { notify.Wake(r.turns.woken) }

// AwaitsTurn reports whether a keyed receiver will claim as soon as NoticeTurn is called.
func (r *Receiver) AwaitsTurn() bool { return r.turns.isWaiting.Load() }

// claimTurns claims up to limit jobs with keys_claim.lua.
func (r *Receiver) claimTurns(limit int) ([]*core.Delivery, error) {
	c, k, t := r.consumer, r.q.Keys, r.turns
	op := "claim from " + k.Groups.Turns
	err := fault.At(fault.RedisClaimAsked)
	if err != nil {
		return nil, r.q.Wrap(op, err)
	}
	select {
	case <-t.woken:
		// This claim finds the jobs that the wake-up announces.
	default:
	}
	limit = min(limit, script.MaxBatch)
	turnSize := 1
	if r.q.Binding.FairBy != "" {
		turnSize = keyqueue.TurnSize(limit, r.q.Binding.Concurrency)
	}
	args := []any{c.ID, limit, turnSize}
	limited, remaining := t.limits.Get()
	for i, key := range limited {
		args = append(args, key, remaining[i])
	}
	result, err := script.ClaimKeys.Run(r.ctx, r.q.Client(), k.Groups.After(k.Leases, c.Processing, k.Crashes), args...).Result()
	if err == nil {
		err = fault.At(fault.RedisClaimed)
	}
	if err != nil {
		r.uncertain = r.uncertain || !broker.IsReply(err)
		return nil, r.q.Wrap(op, err)
	}
	reply, leased := result.([]any)
	if !leased {
		r.leases.MarkLost(c)
		return nil, nil
	}
	t.noteWait(reply[2].(int64))
	entries, crashCounts := reply[0].([]any), reply[1].([]any)
	jobs := make([]*core.Delivery, len(entries))
	for i, entry := range entries {
		var crashes int64
		if i < len(crashCounts) {
			crashes, _ = crashCounts[i].(int64)
		}
		jobs[i] = c.Deliver(entry, int(crashes), 0)
		if len(limited) > 0 {
			t.limits.Use(keyspace.Entry(entry.(string)).Key())
		}
	}
	return jobs, nil
}

// noteWait takes the last part of a claim's reply.
func (t *turns) noteWait(millis int64) {
	const longest = int64(time.Hour / time.Millisecond)
	t.isExhausted = millis != 0
	t.restEnded = nil
	if millis > 0 {
		t.restEnded = time.After(time.Duration(min(millis, longest)) * time.Millisecond)
	}
}

// waitForTurn returns when a claim may find a job, the lease is lost or Receive has to return.
func (r *Receiver) waitForTurn(ctx context.Context) {
	t := r.turns
	if !t.isExhausted {
		return
	}
	t.isWaiting.Store(true)
	defer t.isWaiting.Store(false)
	notify.Wake(t.wantsSignal)
	select {
	case <-t.woken:
	case <-t.restEnded:
	case <-r.consumer.Lost():
	case <-r.fetching.Done():
	case <-ctx.Done():
		return
	}
	t.isExhausted = false
}

// listenForSignals makes one XREAD at a time, and only while Receive waits. The XREAD outlasts that wait, so a
// key whose jobs follow each other in this source costs none. A timeout or an error also causes a claim.
func (r *Receiver) listenForSignals() {
	lastID := "0"
	for notify.Wait(r.fetching, r.turns.wantsSignal) {
		if !r.AwaitsTurn() {
			continue
		}
		var streams []goredis.XStream
		var err error
		r.conn.Do(r.fetching.Done(), func(client *goredis.Client) {
			args := &goredis.XReadArgs{Streams: []string{r.q.Keys.Groups.Signal, lastID}, Block: max(r.config.Block, time.Millisecond)}
			streams, err = client.XRead(r.ctx, args).Result()
		})
		for _, stream := range streams {
			for _, message := range stream.Messages {
				lastID = message.ID
			}
		}
		if err != nil && !errors.Is(err, goredis.Nil) {
			lastID = "0" // The clock of a new master may be behind.
			wait.Sleep(r.fetching, min(r.config.Poll, broker.ShortBlock))
		}
		if len(streams) > 0 {
			wait.Sleep(r.fetching, r.leases.WakeOrder.ClaimDelay())
		}
		r.NoticeTurn()
	}
}

// freeLostKeys runs keys_reconcile.lua.
func (r *Receiver) freeLostKeys(ctx context.Context) error {
	k := r.q.Keys
	ids, err := r.q.Client().SMembers(ctx, k.Members).Result()
	if err != nil {
		return err
	}
	keys, args := []string{k.Members}, make([]any, len(ids))
	for i, id := range ids {
		keys = append(keys, k.Processing+id)
		args[i] = id
	}
	freed, err := script.ReconcileKeys.Run(ctx, r.q.Client(), k.Groups.After(keys...), args...).Int()
	if freed > 0 {
		r.q.Binding.Logger.Warn("keys were freed whose running job is gone from "+strings.TrimSuffix(k.Processing, ":"), "queue", r.q.Binding.Queue, "keys", freed)
	}
	return err
}
