package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/wiring"
)

type (
	// HistoryQuery selects a part of the history. Without a config file, a process is a queue.
	//
	// Its fields are:
	//
	//	Range         string // 5m, 1h, 1d or 1w; "" = 1h
	//	Process       string // "" = all processes of the config
	//	Type          string // an exact job type; "" = all
	//	ByType        bool   // fill in Timeline.Types
	//	ProcessPoints bool   // fill in the Points of Timeline.Processes
	HistoryQuery = history.Query
	// History has the Total of a range, its Points, and totals for its Processes and Types.
	//
	// Its fields are:
	//
	//	Scope       string // One of fleet, host. host: there is no shared state store, so only this host's jobs since its start count.
	//	Range       string
	//	StepSeconds int64            // Length of a point.
	//	From        time.Time        // Start of the first point, on the store's clock.
	//	To          time.Time        // End of the last point.
	//	Total       HistoryFigures   // Over the whole range.
	//	Points      []HistoryPoint   // One per step, oldest first, without gaps.
	//	Processes   []ProcessHistory // Totals by process, in config order.
	//	Types       []TypeHistory    // Totals by process and job type, busiest first. Only with by_type.
	History = history.Timeline
	// HistoryFigures are the counts, rates, and wait and run times of a period.
	//
	// Its fields are:
	//
	//	Completed      int64
	//	Discarded      int64    // Discarded by the handler, cancelled, expired or duplicate.
	//	Dead           int64    // Jobs that became dead letters.
	//	Failed         int64    // Failed attempts: retries plus dead.
	//	Rate           float64  // Completed, discarded and dead jobs per second.
	//	DeadRate       float64  // The part of rate that is dead jobs.
	//	FailureRate    float64  // Failed attempts per second.
	//	WaitSeconds    *float64 // Mean time from due to start. Times are null if no job had one.
	//	WaitP50Seconds *float64
	//	WaitP95Seconds *float64
	//	RunSeconds     *float64 // Mean run time of the handler.
	//	RunP50Seconds  *float64
	//	RunP95Seconds  *float64
	HistoryFigures = history.Figures
	// HistoryPoint holds the figures and the backlog of one step.
	//
	// Its fields are:
	//
	//	At          time.Time      // Start of the step.
	//	Partial     bool           // The step has not ended. Its rates refer to the elapsed part.
	//	Figures     HistoryFigures // embedded
	//	Ready       *int64         // Highest sample of the step. Null without a sample, or with a type filter.
	//	Running     *int64         // Jobs that workers hold, as in /stats.
	//	Delayed     *int64         // Includes retrying jobs.
	//	DeadLetters *int64         // Stored dead letters.
	HistoryPoint = history.TimelinePoint
	// ProcessHistory holds the figures of one process.
	//
	// Its fields are:
	//
	//	Process string
	//	Figures HistoryFigures // embedded
	//	Points  []HistoryPoint // Only with process_points.
	ProcessHistory = history.ProcessFigures
	// TypeHistory holds the figures of one job type of a process.
	//
	// Its fields are:
	//
	//	Process string
	//	Type    string         // (other) stands for malformed jobs and types beyond the limit.
	//	Figures HistoryFigures // embedded
	TypeHistory = history.TypeFigures
)

// History returns the throughput, failures, backlog and timings of all workers that share the
// state store. Without such a store, the client of a worker gets that worker's history, and other
// clients get an error that matches errors.ErrUnsupported.
func (c *Client) History(ctx context.Context, query HistoryQuery) (History, error) {
	return onService(c, func(service *wiring.Service) (History, error) {
		return service.History.Read(ctx, query)
	})
}
