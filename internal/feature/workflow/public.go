package workflow

import public "github.com/goconsumer/consumer/processes/workflow"

// These types are part of the Go API, so they are declared in a public package.
type (
	Status       = public.Status
	State        = public.State
	Counts       = public.Counts
	Query        = public.Query
	Page         = public.Page
	StepStatus   = public.StepStatus
	StepState    = public.StepState
	When         = public.When
	StepQuery    = public.StepQuery
	StepPage     = public.StepPage
	RetryOptions = public.RetryOptions
)

// Their constants.
const (
	Running       = public.Running
	Succeeded     = public.Succeeded
	Failed        = public.Failed
	Cancelled     = public.Cancelled
	StepWaiting   = public.StepWaiting
	StepQueued    = public.StepQueued
	StepRunning   = public.StepRunning
	StepSucceeded = public.StepSucceeded
	StepFailed    = public.StepFailed
	StepSkipped   = public.StepSkipped
	StepCancelled = public.StepCancelled
	WhenSucceeded = public.WhenSucceeded
	WhenAlways    = public.WhenAlways
	WhenFailed    = public.WhenFailed
)
