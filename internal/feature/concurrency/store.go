package concurrency

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

// store keeps an entry for each key and owner, and a list of the busiest keys of each process. An owner is a limiter.
type store interface {
	// sync replaces the entries of an owner, each atomically. Its sequence numbers must increase.
	sync(ctx context.Context, owner string, sequence int, updates []update) ([]answer, error)
	usage(ctx context.Context, keys []listedKey) ([]KeyUsage, error)
	// offerBusiest adds keys to the list for listedFor. It keeps the maxListed with the highest load.
	offerBusiest(ctx context.Context, process string, keys []listedKey) error
	busiest(ctx context.Context, process string) ([]listedKey, error)
	Probe(ctx context.Context) error
	Grant(call func() error) error
	Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// listedKey is a key in the list of the busiest ones.
type listedKey struct {
	// name is the key's name in the store. value is the job type or meta value that selects the key.
	name, value string
	load        int
}

// update is what an owner tells the store about one key.
type update struct {
	key      string
	limit    int           // the permits of all owners together
	running  int           // the permits that the owner has
	want     int           // the further permits that it asks for
	waiting  int           // the jobs without a permit, including those in want
	waited   time.Duration // the time since it was first refused or last got a permit
	ended    int           // the runs that have ended since the last update
	cost     time.Duration // the average time of those runs, or a guess if there were none
	postpone int           // the jobs that need a return time
	rank     int           // the jobmeta.Rank of its most urgent waiting job, or 0 without priorities
	// isRepaced frees the return times that were given out. After a change of the key's limit, their jobs may be recalled.
	isRepaced bool
}

// answer is the store's reply to an update.
type answer struct {
	granted int
	// running and backlog count the jobs of all owners.
	running, backlog int
	// cost is the estimated run time of one job.
	cost time.Duration
	// The first job to postpone returns after delay, and the next spaced ones an interval apart.
	delay    time.Duration
	spaced   int
	interval time.Duration
}
