package history

import (
	"math"
	"time"
)

// Scopes say whose jobs a number covers.
const (
	ScopeFleet = "fleet" // all hosts that share the state store
	ScopeHost  = "host"  // one host
)

// Query selects a part of the history.
type Query struct {
	Range         string // 5m, 1h, 1d or 1w; "" = 1h
	Process       string // "" = all processes of the config
	Type          string // an exact job type; "" = all
	ByType        bool   // fill in Timeline.Types
	ProcessPoints bool   // fill in the Points of Timeline.Processes
}

// Timeline is the answer to a Query.
type Timeline struct {
	Scope       string           `json:"scope" enum:"fleet,host" doc:"host: there is no shared state store, so only this host's jobs since its start count."`
	Range       string           `json:"range"`
	StepSeconds int64            `json:"step_seconds" doc:"Length of a point."`
	From        time.Time        `json:"from" doc:"Start of the first point, on the store's clock."`
	To          time.Time        `json:"to" doc:"End of the last point."`
	Total       Figures          `json:"total" doc:"Over the whole range."`
	Points      []TimelinePoint  `json:"points" nullable:"false" doc:"One per step, oldest first, without gaps."`
	Processes   []ProcessFigures `json:"processes" nullable:"false" doc:"Totals by process, in config order."`
	Types       []TypeFigures    `json:"types,omitempty" doc:"Totals by process and job type, busiest first. Only with by_type."`
}

// Figures describe the jobs of a period. A nil time means that no job had one.
type Figures struct {
	Completed      int64    `json:"completed"`
	Discarded      int64    `json:"discarded" doc:"Discarded by the handler, cancelled, expired or duplicate."`
	Dead           int64    `json:"dead" doc:"Jobs that became dead letters."`
	Failed         int64    `json:"failed" doc:"Failed attempts: retries plus dead."`
	Rate           float64  `json:"rate" doc:"Completed, discarded and dead jobs per second."`
	DeadRate       float64  `json:"dead_rate" doc:"The part of rate that is dead jobs."`
	FailureRate    float64  `json:"failure_rate" doc:"Failed attempts per second."`
	WaitSeconds    *float64 `json:"wait_seconds" doc:"Mean time from due to start. Times are null if no job had one."`
	WaitP50Seconds *float64 `json:"wait_p50_seconds"`
	WaitP95Seconds *float64 `json:"wait_p95_seconds"`
	RunSeconds     *float64 `json:"run_seconds" doc:"Mean run time of the handler."`
	RunP50Seconds  *float64 `json:"run_p50_seconds"`
	RunP95Seconds  *float64 `json:"run_p95_seconds"`
}

// TimelinePoint describes one step.
type TimelinePoint struct {
	At      time.Time `json:"at" doc:"Start of the step."`
	Partial bool      `json:"partial,omitempty" doc:"The step has not ended. Its rates refer to the elapsed part."`
	Figures
	Backlog
}

// ProcessFigures describe one process over the whole range.
type ProcessFigures struct {
	Process string `json:"process"`
	Figures
	Points []TimelinePoint `json:"points,omitempty" doc:"Only with process_points."`
}

// TypeFigures describe one job type of a process over the whole range.
type TypeFigures struct {
	Process string `json:"process"`
	Type    string `json:"type" doc:"(other) stands for malformed jobs and types beyond the limit."`
	Figures
}

func (t *tally) figures(seconds float64) Figures {
	perSecond := func(n float64) float64 { return math.Round(1e6*n/seconds) / 1e6 }
	return Figures{
		Completed: int64(t[completed]), Discarded: int64(t[discarded]), Dead: int64(t[dead]), Failed: int64(t.failed()),
		Rate: perSecond(t.finished()), DeadRate: perSecond(t[dead]), FailureRate: perSecond(t.failed()),
		WaitSeconds: t.mean(waitSum, waitBins), WaitP50Seconds: t.quantile(waitBins, 0.5), WaitP95Seconds: t.quantile(waitBins, 0.95),
		RunSeconds: t.mean(runSum, runBins), RunP50Seconds: t.quantile(runBins, 0.5), RunP95Seconds: t.quantile(runBins, 0.95),
	}
}
