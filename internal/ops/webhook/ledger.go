package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// leaseTime is longer than a round, which is one check and two posts.
	leaseTime = 25 * time.Second
	// releaseTimeout outlasts the second for which a client of Redis repeats an old dial error.
	releaseTimeout = 1500 * time.Millisecond
	// entryLifetime frees the entries of a webhook that is not used any more.
	entryLifetime = 30 * 24 * time.Hour
)

// ledger is the copy that one host has of a webhook's entries in the state store.
type ledger struct {
	deps  *Deps
	topic state.Topic
	lease state.Claim
	// fallback stands in for the store if fleet data is turned off.
	fallback *state.Store

	silenceTopic state.Topic
	silences     []silence

	entries map[string]entry
	// unsaved has the ids of the entries that this host has changed or removed, and not stored yet.
	unsaved map[string]bool
	// wasSender is the result of the previous takeLease.
	wasSender bool
}

// entriesOf returns the topic of a webhook's entries.
func entriesOf(settings *host.Settings, url string) state.Topic {
	identity := sha256.New()
	identity.Write([]byte(url))
	// Go workers without a config file check only their own queues, so each set of queues needs a sender.
	if cfg := settings.Config(); cfg.Path == "" {
		for _, process := range cfg.Processes {
			identity.Write([]byte("\n" + process.Name))
		}
	}
	return state.Topic{Kind: "notify", Name: hex.EncodeToString(identity.Sum(nil)[:12])}
}

func newLedger(deps *Deps, url string) *ledger {
	topic := entriesOf(deps.Settings, url)
	return &ledger{
		deps:         deps,
		topic:        topic,
		silenceTopic: silencesOf(url),
		lease:        state.Claim{Key: state.Key("notify", topic.Name, ""), Owner: state.NewOwner()},
		fallback:     state.NewMemory(),
		entries:      map[string]entry{},
		unsaved:      map[string]bool{},
	}
}

func (l *ledger) store() *state.Store {
	store, _, err := l.deps.Stores.FleetStore()
	if err != nil {
		return l.fallback
	}
	return store
}

// leaseStore also elects one sender if fleet data is turned off, because a lease is a plain key.
func (l *ledger) leaseStore() *state.Store {
	if l.deps.StateConfig().State != nil {
		shared, err := l.deps.Stores.State()
		if err == nil {
			return shared.Quiet()
		}
	}
	return l.fallback
}

// takeLease reports whether this host sends in this round, and brings its entries up to date.
func (l *ledger) takeLease(ctx context.Context) bool {
	l.save(ctx)
	statuses, err := l.leaseStore().Acquire(ctx, leaseTime, l.lease)
	isSender := err != nil || statuses[0].Acquired
	stored, err := state.ReadReports[entry](ctx, l.store(), l.topic)
	if err == nil {
		l.load(stored, isSender && l.wasSender)
	}
	l.wasSender = isSender
	// The owner of the lease cannot post what this host has failed to tell it.
	return isSender || l.deps.Outcomes.HasUnreportedWriteErrors()
}

// load takes over the stored entries. A host that keeps the lease knows that nobody else has removed
// one, so it restores those that the store has lost.
func (l *ledger) load(stored []state.Report[entry], keepsLease bool) {
	current := map[string]entry{}
	for _, report := range stored {
		if !l.unsaved[report.Value.ID] {
			current[report.Value.ID] = report.Value
		}
	}
	for id, own := range l.entries {
		_, isStored := current[id]
		isLostByStore := keepsLease && !isStored
		if l.unsaved[id] || isLostByStore {
			current[id] = own
			l.unsaved[id] = true
		}
	}
	l.entries = current
}

func (l *ledger) put(e entry) {
	l.entries[e.ID] = e
	l.unsaved[e.ID] = true
}

func (l *ledger) remove(id string) {
	delete(l.entries, id)
	l.unsaved[id] = true
}

// save writes the changes until one fails. The store logs its outages, and a later round tries again.
func (l *ledger) save(ctx context.Context) {
	for id := range l.unsaved {
		lifetime := entryLifetime
		e, exists := l.entries[id]
		if !exists {
			lifetime = 0
		}
		if err := l.store().WriteReport(ctx, l.topic, id, lifetime, e); err != nil {
			return
		}
		delete(l.unsaved, id)
	}
}

// release lets another host take over at once. After an error the lease expires.
func (l *ledger) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	// Only a stored incident gets its end from the next sender, and the store may have come back a moment ago.
	l.save(ctx)
	for len(l.unsaved) > 0 && wait.Sleep(ctx, releaseTimeout/20) {
		l.save(ctx)
	}
	if l.wasSender {
		_ = l.leaseStore().Finish(ctx, l.lease)
	}
}
