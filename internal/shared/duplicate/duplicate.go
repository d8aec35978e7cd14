// Package duplicate has what tracking and publishing share with idempotency, unique jobs and debounce.
package duplicate

import (
	"bytes"
	"errors"
	"strings"

	"github.com/goconsumer/consumer/core"
)

// Error is the cause for discarding a job whose work another job has done.
type Error struct {
	// JobID names the job that has done the work.
	JobID string
	// Note is what that job has stored with its idempotency key.
	Note string
}

func (e *Error) Error() string { return "duplicate of job " + e.JobID + ", which has succeeded" }

// DoneBy returns the id of the job that has done the work of a discarded one.
func DoneBy(end core.Completion) (jobID string, ok bool) {
	cause, ok := errors.AsType[*Error](end.Rejection)
	if !ok || end.Outcome != core.OutcomeDiscarded || end.Reason == core.ReasonCancelled {
		return "", false
	}
	return cause.JobID, true
}

// NoteOf returns the Note of the Error with which a job is discarded, or "".
func NoteOf(end core.Completion) string {
	cause, ok := errors.AsType[*Error](end.Rejection)
	if !ok {
		return ""
	}
	return cause.Note
}

// UniqueKey returns the unique key that publishing a job takes, or "".
func UniqueKey(job *core.Job) string {
	if !bytes.Contains(job.Meta.JSON(), []byte("uniqueKey")) { // avoids parsing
		return ""
	}
	if job.Meta.Replayed() > 0 { // an exported dead letter would be a duplicate of itself
		return ""
	}
	return job.Meta.Text("uniqueKey")
}

// OwnerMember is the member of meta that lets a job which is unique until finished free its key. A job
// id would not do, since ids can repeat.
const OwnerMember = "uniqueOwner"

// UniqueOwner returns the owner of the claim of such a job's key, and the process that it was published to.
func UniqueOwner(job *core.Job) (owner, process string, ok bool) {
	return strings.Cut(job.Meta.String(OwnerMember), "@")
}

// SupersededBy begins the error of a debounced job that is discarded. The id of the later job follows.
const SupersededBy = "superseded by job "
