package consumer

import (
	"context"
	"fmt"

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
type ErasureReport struct {
	// Jobs counts a job once, whether it had a record, messages or a dead letter.
	Jobs       int `json:"jobs"`
	Workflows  int `json:"workflows"`
	Schedules  int `json:"schedules"`
	OutboxRows int `json:"outbox_rows"`
	// Kept describes the copies that stay, and until when.
	Kept []string `json:"kept,omitempty"`
	// Unsearched describes the places that cannot be searched.
	Unsearched []string `json:"unsearched,omitempty"`
}

// Erase deletes the jobs, dead letters, outbox rows, workflows and schedules whose payload or meta meets conditions such
// as `payload.customerId=4711`. Write an untrusted value as a JSON string. It reads every queue, and needs no tracking on
// Redis and PostgreSQL. After an error, data may be left, and the call is safe to repeat.
func (c *Client) Erase(ctx context.Context, where string, options EraseOptions) (ErasureReport, error) {
	if c.queue != "" {
		return ErasureReport{}, fmt.Errorf("%w: an erasure covers all queues, but the client is in %s", tracking.ErrInvalid, c.queue)
	}
	return onService(c, func(service *wiring.Service) (ErasureReport, error) {
		report, err := manage.Erase(ctx, service.ForManage(), where, options.DryRun)
		return ErasureReport(report), err
	})
}
