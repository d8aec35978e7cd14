package concurrency

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// store keeps an entry for each key and holder, and a list of the busiest keys of each process.
type store interface {
	// sync replaces the entries of a holder, each atomically. Its sequence numbers must increase.
	sync(ctx context.Context, holder string, sequence, limit int, updates []update) ([]answer, error)
	usage(ctx context.Context, keys []listedKey) ([]KeyUsage, error)
	// offerBusiest adds keys to the list for listedFor. It keeps the maxListed with the highest load.
	offerBusiest(ctx context.Context, process string, keys []listedKey) error
	busiest(ctx context.Context, process string) ([]listedKey, error)
	Probe(ctx context.Context) error
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// listedKey is a key in the list of the busiest ones.
type listedKey struct {
	name, value string // in the store, and from the job
	load        int
}

// update is what a holder tells the store about one key.
type update struct {
	key      string
	running  int           // places that it has
	want     int           // further places
	waiting  int           // jobs without a place, including want
	waited   time.Duration // since it was first refused or last got a place
	ended    int           // runs since the last update
	cost     time.Duration // their average; without runs, a guess
	postpone int           // jobs that need a return time
}

// answer is the store's reply to an update.
type answer struct {
	granted          int
	running, backlog int           // of all holders
	cost             time.Duration // estimate for one job
	// The first job to postpone returns after delay, and the next spaced ones an interval apart.
	delay    time.Duration
	spaced   int
	interval time.Duration
}
