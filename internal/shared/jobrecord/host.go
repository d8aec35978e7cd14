package jobrecord

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// Host is the program around a tracker, which knows the config, the brokers and the other features.
type Host interface {
	// Locate returns where a process publishes and receives. It contacts no server.
	Locate(process string) Place
	// HeldIDs returns the ids of the jobs that the workers of a process have taken from its queue. The error is
	// errors.ErrUnsupported if the broker cannot tell.
	HeldIDs(ctx context.Context, process string) (map[string]bool, error)
	// WantsNotices reports whether the handlers of a process are told of cancelled jobs. It must be fast.
	WantsNotices(process string) bool
	// Release frees what the other features hold for cancelled jobs, and sets their errors.
	Release(ctx context.Context, jobs []*Cancellation)
}

// Cancellation is a job that can no longer start.
type Cancellation struct {
	Process, ID string
	// WasWaiting means that no handler is running the job.
	WasWaiting bool
	Keys       []UniqueKey
	// Envelope is set if the handler must get a notice.
	Envelope *core.Job

	KeyErr, NoticeErr error
}

// UniqueKey is a duplicate.TypedUniqueKey that a job has taken in a process.
type UniqueKey struct{ Process, Key string }

// Place is where the jobs of a process are.
type Place struct {
	// Address has the form of address.Address.String. It is empty if it is unknown.
	Address string
	// Peers is nil if the broker gives each message to only one queue.
	Peers Peers
}

// Peers knows which processes subscribe to the same events.
type Peers interface {
	// Subscribers names the other processes that are known to receive the events of a process.
	Subscribers(process string) []string
	// AreApart reports whether two processes at different addresses each run their own copy of a message.
	// Otherwise it has been moved, or first is only a producer's name for the topic. hasWorker means
	// that first is known to be more than that.
	AreApart(first, second string, hasWorker bool) bool
}
