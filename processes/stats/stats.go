// Package stats has the queries and results of the consumer.Client methods Overview, Failures and
// BusiestKeys.
package stats

import "time"

// ProcessStats are the numbers of one process. A nil number is unknown.
type ProcessStats struct {
	Process       string   `json:"process"`
	Transport     string   `json:"transport"`
	Queue         string   `json:"queue"`
	Ready         *int64   `json:"ready"`
	Delayed       *int64   `json:"delayed" doc:"Includes retrying."`
	Retrying      *int64   `json:"retrying" doc:"Delayed jobs that wait after a failed attempt. Null without tracking."`
	Running       *int64   `json:"running" doc:"Jobs whose handler runs, as in the job list. Null without tracking."`
	InFlight      *int64   `json:"in_flight" doc:"Held by a worker: running, prefetched or waiting for a limit."`
	Dead          *int64   `json:"dead"`
	OldestSeconds *float64 `json:"oldest_seconds"`
	Lag           *int64   `json:"lag"`
	Scope         string   `json:"scope,omitempty" enum:"fleet,host" doc:"Whose jobs the rates and times cover. Absent if no host reports them."`
	Activity
	Rate   *float64 `json:"rate" doc:"Completed, discarded and dead jobs per second."`
	Paused *bool    `json:"paused"`

	Err     error `json:"-"` // why the broker query failed
	Missing bool  `json:"-"` // there is no such queue
}

// Activity describes the work on a process in the last seconds. A nil number is unknown.
type Activity struct {
	FailureRate *float64 `json:"failure_rate" doc:"Failed attempts per second."`
	WaitSeconds *float64 `json:"wait_seconds" doc:"Mean time from due to start."`
	RunSeconds  *float64 `json:"run_seconds" doc:"Mean run time of the handler."`
}

// FailureQuery selects the failures to group. The zero value selects all.
type FailureQuery struct {
	Processes []string  // default: all that are configured
	Type      string    // job type; * stands for any run of characters
	Since     time.Time // only failures from this time on

	Limit   int           // groups to return, the largest first; default 100
	MaxScan int           // dead letters to read per process, and as many failing jobs; default 100,000
	Timeout time.Duration // for reading; what has been read by then is returned; default 30 s
}

// FailureReport holds the groups of failures and says how complete they are.
type FailureReport struct {
	Groups      []FailureGroup    `json:"groups" nullable:"false" doc:"The largest first."`
	TotalGroups int               `json:"total_groups" doc:"The number of groups before the limit was applied."`
	Processes   []ProcessFailures `json:"processes" nullable:"false"`
	Tracking    bool              `json:"tracking" doc:"Failing jobs are counted only with tracking."`
	Partial     bool              `json:"partial" doc:"Some failures are in no group. The processes' warnings say why."`
}

// FailureGroup is the failing and dead jobs of a process that have the same type and cause.
type FailureGroup struct {
	ID      string    `json:"id" doc:"The value for the cause filter. It depends only on type and cause, so two processes can have the same."`
	Process string    `json:"process"`
	Type    string    `json:"type" doc:"Empty for messages that are not jobs, which cannot be replayed."`
	Cause   string    `json:"cause" doc:"The error, with <*> in place of numbers, ids and other values."`
	Failing int       `json:"failing" doc:"Jobs that wait for a retry."`
	Dead    int       `json:"dead" doc:"Dead letters. As the limit of a replay or purge, it excludes those that arrive later."`
	FirstAt time.Time `json:"first_at,omitzero" doc:"Absent if no failure has a time."`
	LastAt  time.Time `json:"last_at,omitzero"`

	ExampleID    string `json:"example_id" doc:"The id of the latest dead letter, or of the latest failing job if dead is 0."`
	ExampleError string `json:"example_error" doc:"The error of that job."`
}

// ProcessFailures sums up what was read for one process.
type ProcessFailures struct {
	Process  string   `json:"process"`
	Failing  int      `json:"failing"`
	Dead     int      `json:"dead"`
	Warnings []string `json:"warnings,omitempty" doc:"Why counts are too low: a limit was reached, or a broker or store failed."`
	Err      error    `json:"-"` // the first error of a broker or store
}

// KeyUsage is the load on one key, across all hosts.
type KeyUsage struct {
	Key       string `json:"key" doc:"The job type or meta value, cut to 100 bytes. Empty without by, and for jobs that lack the value."`
	Running   int    `json:"running" doc:"Jobs that have a place."`
	Waiting   int    `json:"waiting" doc:"Jobs that wait for a place in a worker."`
	Postponed int    `json:"postponed" doc:"Estimate of the jobs that were postponed at the broker. It is too low for a long backlog, and excludes jobs that no worker has seen."`
}
