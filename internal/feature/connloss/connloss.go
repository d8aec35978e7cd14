// Package connloss keeps a lost connection from counting as a crash, on brokers that cannot tell them apart.
//
// A redelivered message has numbered keys in the state store:
//
//   - Key 0 stands for the first delivery, which costs no call of the store. A host that loses this delivery and
//     survives marks key 0 as done.
//   - The keys from 1 on stand for redeliveries. A host acquires one of them with the message, and releases it when the
//     delivery ends or is lost.
//
// A crashed host does neither. So the number of crashes is the number of keys from 1 on that are still held, plus one if
// key 0 is not done. For example, a broker reports 3 crashes. Key 0 is done, key 1 is held, and keys 2 and 3 are free.
// The message has then seen one crash and two lost connections.
package connloss

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// maxCounted is the highest number of a key. If all keys from 1 on are held, the broker's count applies.
	maxCounted = 8
	// retention is the lifetime of the keys, in case their message never returns.
	retention = 24 * time.Hour
	// reportTime is how long a live host may need to report a loss. The broker can redeliver sooner.
	reportTime = 500 * time.Millisecond
	// maxConfirmed limits the size of crashCounter.confirmed.
	maxConfirmed = 10_000
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface{ State() (*state.Store, error) }
}

// Attachment gives every process a crash counter, if the hosts share a state store.
func Attachment(deps Deps) host.Attachment {
	extend := func(p *config.Process) core.Extension {
		cfg := deps.StateConfig().State
		if cfg == nil || cfg.Transport == "" {
			return core.Extension{}
		}
		store, err := deps.Stores.State()
		if err != nil { // The features that need the store report this error.
			return core.Extension{}
		}
		return core.Extension{Witness: newCrashCounter(store, p.Name)}
	}
	return host.Attachment{Name: "witness", Extend: extend}
}

// crashCounter counts the real crashes of messages. It is the jobrun.CrashWitness of one engine.
// It sets Custody.Value to the message's claims, indexed by the number of their key.
type crashCounter struct {
	store   *state.Store
	process string

	mu sync.Mutex
	// confirmed maps a message to a crash count that was checked again after reportTime. A suspected poison job is often
	// requeued before it runs, and this saves the wait at its next delivery.
	confirmed map[string]int
}

func newCrashCounter(store *state.Store, process string) *crashCounter {
	return &crashCounter{store: store, process: process, confirmed: map[string]int{}}
}

// claims returns a claim for each key of a message, from 0 to last.
func (cc *crashCounter) claims(message string, last int) []state.Claim {
	prefix := state.Key("crashes", cc.process, message) + ":"
	owner := state.NewOwner()
	claims := make([]state.Claim, last+1)
	for i := range claims {
		claims[i] = state.Claim{Key: prefix + strconv.Itoa(i), Owner: owner}
	}
	return claims
}

func claimsOf(c *jobrun.Custody) []state.Claim { return c.Value.([]state.Claim) }

// Take implements jobrun.CrashWitness. If the store fails, the broker's counts apply.
// If a count would affect its job, Take counts again after reportTime, because a live host may not have reported yet.
func (cc *crashCounter) Take(ctx context.Context, messages []*jobrun.Custody) {
	for _, c := range messages {
		c.Value = cc.claims(c.Message, min(c.Crashes, maxCounted))
	}
	if cc.store.Responsive() != nil {
		return
	}
	err := cc.count(ctx, messages)
	if err != nil {
		return
	}
	unconfirmed := slices.DeleteFunc(slices.Clone(messages), cc.isFinal)
	if len(unconfirmed) == 0 || !wait.Sleep(ctx, reportTime) {
		return
	}
	err = cc.count(ctx, unconfirmed)
	if err == nil {
		cc.confirm(unconfirmed)
	}
}

// count lowers the Crashes of each message to the number that its keys show. It tries to acquire all keys, which
// reveals the held ones. It keeps one key from 1 on for each message, and releases the surplus.
func (cc *crashCounter) count(ctx context.Context, messages []*jobrun.Custody) error {
	var all []state.Claim
	for _, c := range messages {
		all = append(all, claimsOf(c)...)
	}
	err := cc.store.Leases.Flush(ctx)
	if err != nil {
		return err
	}
	statuses, err := cc.store.Acquire(ctx, retention, all...)
	if err != nil {
		return err
	}
	var surplus []state.Claim
	for _, c := range messages {
		claims := claimsOf(c)
		crashes, acquired := readKeys(claims, statuses[:len(claims)])
		statuses = statuses[len(claims):]
		if len(acquired) > 0 {
			c.Crashes = min(c.Crashes, crashes)
			surplus = append(surplus, acquired[1:]...)
		}
	}
	return cc.store.Finish(ctx, surplus...)
}

// readKeys returns the crashes that a message's keys show, and the claims from 1 on that have acquired their key.
func readKeys(claims []state.Claim, statuses []state.Status) (crashes int, acquired []state.Claim) {
	if !statuses[0].Done {
		crashes++
	}
	for i := 1; i < len(claims); i++ {
		if statuses[i].Acquired {
			acquired = append(acquired, claims[i])
		} else {
			crashes++
		}
	}
	return crashes, acquired
}

// isFinal reports whether a message needs no second count: its crashes are harmless, or were confirmed before.
func (cc *crashCounter) isFinal(c *jobrun.Custody) bool {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return c.Crashes <= max(c.Tolerated, cc.confirmed[c.Message])
}

func (cc *crashCounter) confirm(messages []*jobrun.Custody) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if len(cc.confirmed) >= maxConfirmed {
		clear(cc.confirmed)
	}
	for _, c := range messages {
		cc.confirmed[c.Message] = c.Crashes
	}
}

// GiveUp implements jobrun.CrashWitness.
func (cc *crashCounter) GiveUp(c *jobrun.Custody, isGone bool) {
	if c.Value == nil { // A first delivery was lost. A claim with a TTL marks its key as done.
		survived := cc.claims(c.Message, 0)[0]
		survived.TTL = retention
		cc.store.Leases.FinishSoon(survived)
		return
	}
	claims := claimsOf(c)
	if isGone {
		// Only its owner can release a key, but any host can make it expire.
		for i := range claims {
			claims[i].TTL = time.Millisecond
		}
	}
	cc.store.Leases.FinishSoon(claims...)
}
