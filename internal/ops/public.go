package ops

import "github.com/goconsumer/consumer/processes/stats"

// These types are part of the Go API, so they are declared in a public package.
type (
	ProcessStats    = stats.ProcessStats
	Activity        = stats.Activity
	FailureQuery    = stats.FailureQuery
	FailureReport   = stats.FailureReport
	FailureGroup    = stats.FailureGroup
	ProcessFailures = stats.ProcessFailures
)
