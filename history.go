package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/history"
)

type (
	// HistoryQuery selects a Range (5m, 1h, 1d or 1w), and optionally one Process, which is a queue
	// without a config file, and one job Type. ByType adds totals by job type, and ProcessPoints a
	// series for each process.
	HistoryQuery = history.Query
	// History has the Total of a range, its Points, and totals for its Processes and Types.
	History = history.Timeline
	// HistoryFigures are the counts, rates, and wait and run times of a period.
	HistoryFigures = history.Figures
	// HistoryPoint holds the figures and the backlog of one step.
	HistoryPoint = history.TimelinePoint
	// ProcessHistory holds the figures of one process.
	ProcessHistory = history.ProcessFigures
	// TypeHistory holds the figures of one job type of a process.
	TypeHistory = history.TypeFigures
)

// History returns the throughput, failures, backlog and timings of all workers that share the
// state store. Without such a store, the client of a worker gets that worker's history, and other
// clients get an error that matches errors.ErrUnsupported.
func (c *Client) History(ctx context.Context, query HistoryQuery) (History, error) {
	service, err := c.service()
	if err != nil {
		return History{}, err
	}
	return history.Read(ctx, service, query)
}
