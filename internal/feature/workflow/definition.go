// Package workflow runs graphs of jobs.
package workflow

// When is the condition of a step.
type When string
