// Package recordlink connects a tracker with the changes of its program, without adding to the tracker's exported API.
package recordlink

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// NoticeType is the type of the job whose payload is the envelope of a cancelled one.
const NoticeType = "consumer.cancelled"

// Link is embedded in a tracker. Its fields are set before the tracker is used.
type Link struct{ calls Calls }

// Calls are the functions that the two sides offer each other.
type Calls struct {
	// HeldIDs returns the ids of the jobs that the workers of a process have taken from its queue. The error is
	// errors.ErrUnsupported if the broker cannot tell. The program sets it, or leaves it nil.
	HeldIDs func(ctx context.Context, process string) (map[string]bool, error)

	// Edited gives the record of a message the envelope that has taken its place.
	Edited func(ctx context.Context, process string, old, edited *core.Job) error
	// Processes names those that have records.
	Processes func(context.Context) ([]string, error)
}

func (l *Link) linked() *Calls { return &l.calls }

// Of returns the calls of a tracker.
func Of(tracker interface{ linked() *Calls }) *Calls { return tracker.linked() }
