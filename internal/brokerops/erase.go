package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Eraser is implemented by drivers that can delete single messages. Removing a job uses it.
type Eraser interface {
	// Erase reads the queue of b in bounded steps, and deletes the ready and delayed messages that e
	// matches. The others keep their order, and workers may keep running. It reports whether a worker
	// has held a matching message meanwhile. Such a message may remain, so the caller repeats the call.
	Erase(ctx context.Context, b core.Binding, e Erasure) (held bool, err error)
}

// Erasure chooses the messages of Eraser.Erase. Its functions may get the same message several times.
type Erasure struct {
	// Matches reports whether a message is to be deleted.
	Matches func(transport.StoredJob) bool
	// Prepare gets each batch of waiting matches before it is deleted. An error keeps the batch and ends the call.
	Prepare func([]transport.StoredJob) error
}

// Retainer is implemented by drivers whose broker keeps a message after its job has ended.
type Retainer interface {
	// DescribeRetention tells an operator, in a sentence, until when the messages that b has now will stay.
	DescribeRetention(ctx context.Context, b core.Binding) (string, error)
}
