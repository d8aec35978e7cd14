// Package duplicate has what tracking and publishing share with idempotency, unique jobs and debounce.
package duplicate

import (
	"bytes"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

// Of is the reason for discarding a job whose work the job with this id has done.
func Of(jobID string) string { return "duplicate of job " + jobID + ", which has succeeded" }

// Is reports whether a reason comes from Of.
func Is(reason string) bool {
	before, after, _ := strings.Cut(Of("\x00"), "\x00")
	return strings.HasPrefix(reason, before) && strings.HasSuffix(reason, after)
}

// UniqueKey returns the unique key that publishing a job takes, or "".
func UniqueKey(job *core.Job) string {
	if !bytes.Contains(job.Meta.JSON(), []byte("uniqueKey")) { // avoids parsing
		return ""
	}
	if job.Meta.Replayed() > 0 { // an exported dead letter would be a duplicate of itself
		return ""
	}
	return state.MetaText(job, "uniqueKey")
}
