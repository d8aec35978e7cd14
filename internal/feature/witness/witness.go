// Package witness keeps a lost connection from counting as a crash, on brokers that cannot tell them apart.
//
// A first delivery costs no call of the state store. If a host survives its loss, it marks the message's key 0 as
// done. The holder of a redelivered message takes one of the keys from 1 on, and frees it with the delivery.
// So each crash leaves a trace: key 0 is not done, or one of the others stays taken.
package witness

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// maxCounted is the most crashes that are counted. From there on, the broker's count stands.
	maxCounted = 8
	// retention bounds the keys of a message that never returns.
	retention = 24 * time.Hour
	// reportTime is how long a live host may need to report a loss. The broker can redeliver sooner.
	reportTime = 500 * time.Millisecond
	// maxConfirmed bounds witness.confirmed.
	maxConfirmed = 10_000
)

// Feature gives every process a witness, if hosts share a state store.
func Feature(s *host.Service) (host.Attachment, error) {
	extend := func(p *config.Process) core.Extension {
		cfg := s.StateConfig().State
		if cfg == nil || cfg.Transport == "" {
			return core.Extension{}
		}
		store, err := s.State()
		if err != nil { // the features that need the store report that
			return core.Extension{}
		}
		return core.Extension{Witness: newWitness(store, p.Name)}
	}
	return host.Attachment{Name: "witness", Changes: answerChange, Extend: extend}, nil
}

// witness is the core.CrashWitness of one engine. The value of a custody is its claims, by the number of their key.
type witness struct {
	store   *state.Store
	process string

	mu sync.Mutex
	// confirmed has the counts that have stood for reportTime, by message. A suspect is often requeued before its turn.
	confirmed map[string]int
}

func newWitness(store *state.Store, process string) *witness {
	return &witness{store: store, process: process, confirmed: map[string]int{}}
}

// claims returns those for the keys of a message from 0 to last.
func (w *witness) claims(message string, last int) []state.Claim {
	prefix := state.Key("crashes", w.process, message) + ":"
	owner := state.NewOwner()
	claims := make([]state.Claim, last+1)
	for i := range claims {
		claims[i] = state.Claim{Key: prefix + strconv.Itoa(i), Owner: owner}
	}
	return claims
}

func claimsOf(c *core.Custody) []state.Claim { return c.Value.([]state.Claim) }

// Take implements core.CrashWitness. If the store fails, the broker's counts stand.
func (w *witness) Take(ctx context.Context, messages []*core.Custody) {
	for _, c := range messages {
		c.Value = w.claims(c.Message, min(c.Crashes, maxCounted))
	}
	if w.store.Responsive() != nil {
		return
	}
	err := w.count(ctx, messages)
	if err != nil {
		return
	}
	doubtful := slices.DeleteFunc(slices.Clone(messages), w.isCertain)
	if len(doubtful) > 0 && wait.Sleep(ctx, reportTime) && w.count(ctx, doubtful) == nil {
		w.confirm(doubtful)
	}
}

// count takes all free keys of the messages, which shows the others, and keeps one for each message.
func (w *witness) count(ctx context.Context, messages []*core.Custody) error {
	var all []state.Claim
	for _, c := range messages {
		all = append(all, claimsOf(c)...)
	}
	err := w.store.Flush(ctx)
	if err != nil {
		return err
	}
	statuses, err := w.store.Acquire(ctx, retention, all...)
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
	return w.store.Finish(ctx, surplus...)
}

// readKeys returns the crashes that a message's keys show, and the claims from 1 on that have got their key.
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

func (w *witness) isCertain(c *core.Custody) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return c.Crashes <= max(c.Tolerated, w.confirmed[c.Message])
}

func (w *witness) confirm(messages []*core.Custody) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.confirmed) >= maxConfirmed {
		clear(w.confirmed)
	}
	for _, c := range messages {
		w.confirmed[c.Message] = c.Crashes
	}
}

// GiveUp implements core.CrashWitness.
func (w *witness) GiveUp(c *core.Custody, isGone bool) {
	if c.Value == nil {
		survived := w.claims(c.Message, 0)[0]
		survived.TTL = retention
		w.store.FinishSoon(survived)
		return
	}
	claims := claimsOf(c)
	if isGone {
		// Only its owner can free a key, but anybody can give it a short life.
		for i := range claims {
			claims[i].TTL = time.Millisecond
		}
	}
	w.store.FinishSoon(claims...)
}
