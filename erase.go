package consumer

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// EraseOptions configure [Client.Erase].
type EraseOptions struct {
	// DryRun only counts.
	DryRun bool
}

// ErasureReport says what [Client.Erase] has removed, and what it has left. It is also valid after an error.
//
// Its fields are:
//
//	Jobs       int // Jobs counts a job once, whether it had a record, messages or a dead letter.
//	Workflows  int
//	Schedules  int
//	OutboxRows int
//	Kept       []string // Kept describes the copies that stay, and until when.
//	Unsearched []string // Unsearched describes the places that cannot be searched.
type ErasureReport = host.ErasureReport

// Erase deletes the jobs, dead letters, outbox rows, workflows and schedules whose payload or meta meets conditions such
// as `payload.customerId=4711`. Write an untrusted value as a JSON string. It reads every queue, and needs no tracking on
// Redis and PostgreSQL. After an error, data may be left, and the call is safe to repeat.
func (c *Client) Erase(ctx context.Context, where string, options EraseOptions) (ErasureReport, error) {
	if c.queue != "" {
		return ErasureReport{}, fmt.Errorf("%w: an erasure covers all queues, but the client is in %s", tracking.ErrInvalid, c.queue)
	}
	return onService(c, func(service *wiring.Service) (ErasureReport, error) {
		return manage.Erase(ctx, service, where, options.DryRun)
	})
}
