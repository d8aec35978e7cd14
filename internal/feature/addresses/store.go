package addresses

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// lifetime outlasts the delayed jobs and dead letters at an unused address.
	lifetime = 400 * 24 * time.Hour
	// emptyLifetime is how long an empty address is watched for a producer that still uses it.
	emptyLifetime = 30 * 24 * time.Hour
	// renewAfter is the age at which an entry in use is written again.
	renewAfter = 24 * time.Hour
)

// mark says what is known of an address that its process has left.
type mark string

const (
	unmarked  mark = ""
	empty     mark = "empty"
	abandoned mark = "abandoned"
)

// entry is the stored form of one address of a process.
type entry struct {
	ID      string          `json:"id"`
	Address address.Address `json:"address"`
	Server  string          `json:"server"`
	// ByHost is false if only producers have used the address. They may not know the workers' settings.
	ByHost bool `json:"by_host"`
	Mark   mark `json:"mark,omitempty"`
	// Subscribers names the other processes that have got the same events.
	Subscribers []string `json:"subscribers,omitempty"`

	// These settings decide how the jobs are stored. They often change together with the broker.
	Layout     json.RawMessage   `json:"layout"`
	Format     core.Format       `json:"format"`
	Priority   core.PriorityMode `json:"priority"`
	Ordering   core.Ordering     `json:"ordering"`
	RetryOrder core.RetryOrder   `json:"retry_order,omitempty"`
	OrderBy    string            `json:"order_by,omitempty"`
	FairBy     string            `json:"fair_by,omitempty"`
}

func (b *Book) entryOf(p *config.Process) entry {
	location := b.Queues.Locate(p)
	layout, _ := json.Marshal(location.Layout) // It has only strings and numbers.
	return entry{
		ID: b.Queues.AddressID(p), Address: b.Queues.Address(p), Server: location.Server, Layout: layout, Subscribers: b.Queues.Subscribers(p.Name),
		Format: p.Format, Priority: p.Priority, Ordering: p.Ordering, RetryOrder: p.RetryOrder, OrderBy: p.OrderBy, FairBy: p.FairBy,
	}
}

func topicOf(process string) state.Topic { return state.Topic{Kind: "addresses", Name: process} }

// openStore returns nil if this program has no state store.
func (b *Book) openStore() *state.Store {
	store, err := b.Stores.HostsState("addresses")
	if err != nil {
		return nil
	}
	return store.Quiet()
}

// isOutOfReach reports whether a call has failed because this program has no use of the store. The roles of a
// publisher and of a queue's operator need none, although their config may name it.
func isOutOfReach(err error) bool { return secret.IsDenied(err) || setuperr.Is(err) }

func (b *Book) read(ctx context.Context, process string) ([]state.Report[entry], error) {
	store := b.openStore()
	if store == nil {
		return nil, nil
	}
	entries, err := state.ReadReports[entry](ctx, store, topicOf(process))
	if isOutOfReach(err) {
		return nil, nil
	}
	return entries, err
}

func (b *Book) write(ctx context.Context, process string, e entry) error {
	store := b.openStore()
	if store == nil {
		return nil
	}
	kept := lifetime
	if e.Mark == empty {
		kept = emptyLifetime
	}
	return store.WriteReport(ctx, topicOf(process), e.ID, kept, e)
}

// rememberLocked stores an address that is in use, unless the store has it already. A producer leaves a host's settings alone.
func (b *Book) rememberLocked(ctx context.Context, process string, e entry) error {
	stored, err := b.read(ctx, process)
	if err != nil {
		return err
	}
	for _, known := range stored {
		if known.Value.ID != e.ID {
			continue
		}
		if !e.ByHost {
			e = known.Value
			e.Mark = unmarked
		}
		if reflect.DeepEqual(e, known.Value) && known.Age < renewAfter {
			return nil
		}
	}
	return b.write(ctx, process, e)
}
