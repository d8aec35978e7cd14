// Package duplicate has the text that idempotency writes and tracking recognises. Events
// carry only the text of an error.
package duplicate

// Of is the reason for discarding a job whose work the job with this id has done.
func Of(jobID string) string { return "duplicate of job " + jobID + ", which has succeeded" }
