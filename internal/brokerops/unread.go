package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// UnreadFinder is implemented by drivers whose broker keeps the position of a process in a topic that it no longer reads.
type UnreadFinder interface {
	// Unread returns such topics of b that have records after that position. all has the processes of b's transport,
	// one of which may have taken the topic over.
	Unread(ctx context.Context, b core.Binding, all []core.Binding) ([]Unread, error)
}

// Unread is a topic in which a process has left records.
type Unread struct {
	Topic   string // its name at the broker
	Records int64
	// Forget is the broker's command that deletes the position.
	Forget string
}
