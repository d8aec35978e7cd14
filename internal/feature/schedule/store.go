package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

// clockTolerance is how far a clock or a stored time may be ahead of the store's clock.
const clockTolerance = time.Minute

// store has all that the feature keeps.
type store interface {
	positionStore
	catalogStore
	failureStore
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// positionStore keeps the progress of the config's schedules. Times are Unix milliseconds.
type positionStore interface {
	// advance raises a stored time, which starts at 0, to at least the given one.
	advance(ctx context.Context, key string, to int64) (reading, error)
	// read returns stored times, in one round trip.
	read(ctx context.Context, keys ...string) ([]reading, error)
	// pause applies an action to a schedule, whatever its timing. No tick up to resumed is to be published.
	pause(ctx context.Context, name string, action pauseAction) (paused bool, resumed int64, err error)

	Acquire(ctx context.Context, lease time.Duration, claims ...state.Claim) ([]state.Status, error)
	Finish(ctx context.Context, claims ...state.Claim) error
	Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal
}

// reading is a stored time, and the store's clock when it was read.
type reading struct {
	value int64
	now   time.Time
	// wasAhead means that the time was further than clockTolerance in the future, and counted as 0.
	wasAhead bool
}

type pauseAction string

const (
	readPause pauseAction = "read"
	setPause  pauseAction = "pause"
	endPause  pauseAction = "resume"
)

// catalogStore keeps the run-time schedules. Each method is atomic and safe to repeat.
type catalogStore interface {
	// load returns the named schedules that exist, and the store's time.
	load(ctx context.Context, names ...string) ([]record, time.Time, error)
	// scan returns the schedules whose numbers follow after, in the order of their creation.
	scan(ctx context.Context, after int64, limit int) ([]listing, error)
	// save returns errConflict if the schedule lacks the expected revision, or an error for a limit.
	save(ctx context.Context, r revision) error
	// delete returns errConflict if the schedule has changed.
	delete(ctx context.Context, old *record) error

	// poll returns the shards that are due within a time. It is nil without any schedule.
	poll(ctx context.Context, within time.Duration) (*agenda, error)
	// overdue returns the first schedules of a shard that have been due for longer than a time.
	overdue(ctx context.Context, shard string, late time.Duration, limit int) ([]string, error)
	// lease takes the first due schedules of a shard, and returns them with the store's time.
	lease(ctx context.Context, l lease, limit int) ([]record, time.Time, error)
	renew(ctx context.Context, l lease, names []string) error
	Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal
	// finish records what was published, and ends the leases that the owner still holds.
	finish(ctx context.Context, l lease, outcomes []outcome) error

	// rewind makes the named schedules of a shard continue from now if they are in the future.
	rewind(ctx context.Context, shard string, names []string) error
	// endRewind resets agenda.clockBack.
	endRewind(ctx context.Context) error
}

// failureStore keeps the failure lists. Each method is safe to repeat.
type failureStore interface {
	// noteFailures dates the failures on the store's clock. An empty cause removes a failure.
	noteFailures(ctx context.Context, list failureList, failures []failure) error
	// readFailures returns the failures of those names that have one.
	readFailures(ctx context.Context, list failureList, names []string) ([]failure, error)
	// latestFailures returns names, newest first.
	latestFailures(ctx context.Context, list failureList, limit int) ([]string, error)
}

type failure struct {
	name, cause string
	at          time.Time
}

var (
	errConflict         = errors.New("the schedule is being changed by someone else")
	errTooManySchedules = errors.New("too many schedules")
	errTooManyShards    = errors.New("too many shards")
)

// listing is a schedule without its content and progress.
type listing struct {
	name   string
	number int64
	summary
}

// revision is a new definition of a schedule. A shard is empty while the schedule is paused.
type revision struct {
	name, id, expected      string
	summary, content        string // JSON
	oldShard, shard         string
	position, due           time.Time
	maxSchedules, maxShards int
}

// agenda says when shards are due.
type agenda struct {
	clockBack time.Duration // how far the store's clock is behind the latest time that it has used
	shards    []dueShard
}

type dueShard struct {
	name string
	wait time.Duration // negative if it is overdue
}

type lease struct {
	shard, owner string
	duration     time.Duration
}

// outcome is the progress of a leased schedule, and when to look at it again.
type outcome struct {
	name string
	progress
	due time.Time
}
