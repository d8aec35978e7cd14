package address

import (
	"context"
	"encoding/json"

	"github.com/goconsumer/consumer/core"
)

// Locator is implemented by drivers whose options decide where the jobs of a queue are. It does not connect.
type Locator interface {
	Locate(b core.Binding) Location
	// OptionsAt returns the options of b with a stored Location.Layout in place of its own. isShared means that the
	// process still reads this queue on this server, in another group.
	OptionsAt(b core.Binding, layout json.RawMessage, isShared bool) (any, error)
}

// Location is a driver's part of an address. It has no secret.
type Location struct {
	Server string
	Group  string
	// DeadLetters names the dead-letter queue on the server.
	DeadLetters string
	// Layout has the options that name the broker's objects. It is stored as JSON.
	Layout any
}

// PositionKeeper is implemented by drivers whose broker keeps finished jobs, and a position for each group.
type PositionKeeper interface {
	// Positions reports whether the group of b has a position in its queue. If not, it names the groups that have
	// run a process there.
	Positions(ctx context.Context, b core.Binding) (hasOwn bool, others []string, err error)
	// Progress reads the positions of the group of b. layout is a stored Location.Layout, or nil.
	Progress(ctx context.Context, b core.Binding, layout json.RawMessage) (Progress, error)
	// FindRename returns nil unless a source would refuse b as a renamed process; see core.Subscriber.
	FindRename(ctx context.Context, b core.Binding) (*Rename, error)
}

// Rename describes a process that would repeat the jobs which it has finished under another name.
type Rename struct{ Problem, Choices string }

// Progress describes the positions of a group, which the broker forgets some time after the last worker has left.
type Progress struct {
	// Layout is the given layout with a copy of the positions. OptionsAt passes them on to the driver.
	Layout json.RawMessage
	// Unplaced counts the messages that look like waiting jobs because their part of the queue has no position.
	Unplaced int64
	// MayHaveExpired means that the broker's own data suggests that they have had one.
	MayHaveExpired bool
}

// Doubtful counts the waiting jobs that may have run already. hasHadWorkers is false if that is unknown.
func (p Progress) Doubtful(hasHadWorkers bool) int64 {
	if hasHadWorkers || p.MayHaveExpired {
		return p.Unplaced
	}
	return 0
}

// WorkerFinder is implemented by drivers whose broker knows whether any program reads a queue.
type WorkerFinder interface {
	HasWorkers(ctx context.Context, b core.Binding) (bool, error)
}

// LateStarter is implemented by drivers on which a new subscriber can skip what was published before its first start.
type LateStarter interface {
	StartsAtEnd(b core.Binding) bool
}
