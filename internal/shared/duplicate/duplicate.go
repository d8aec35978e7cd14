// Package duplicate has what tracking and publishing share with idempotency, unique jobs and debounce.
package duplicate

import (
	"bytes"
	"errors"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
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
	if !ok || end.Outcome != core.OutcomeDiscarded || end.Reason == jobrun.ReasonCancelled {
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

// typeSeparator is not UTF-8, so no key has it.
const typeSeparator = "\xff"

// Typed joins the type of a job and one of its keys. Keys belong to a type, so stores know them by this text.
func Typed(job *core.Job, key string) string { return job.Type + typeSeparator + key }

// TypedUniqueKey is Typed for the UniqueKey, or "" if the job has none.
func TypedUniqueKey(job *core.Job) string {
	key := UniqueKey(job)
	if key == "" {
		return ""
	}
	return Typed(job, key)
}

// SplitTyped undoes Typed. The records of releases before 1.0 have keys without a type.
func SplitTyped(typed string) (jobType, key string) {
	at := strings.LastIndex(typed, typeSeparator)
	if at < 0 {
		return "", typed
	}
	return typed[:at], typed[at+len(typeSeparator):]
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
