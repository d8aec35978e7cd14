// Package jobmeta lists the members of a job's meta that consumer writes and later trusts, and ranks its priority.
package jobmeta

// PublishedBy names the token that has published a job with an id of its own choice.
const PublishedBy = "publishedBy"

// IsReserved reports whether a member is one that a caller or a foreign message must not set.
// A feature that writes a new member adds it here.
func IsReserved(name string) bool {
	switch name {
	case "crashes", "crashRecoveries", "deferred", "dueAt", "lastError", "replayed", "unhandled",
		"trackingRev", PublishedBy,
		"debounceSeq", "uniqueOwner",
		"schedule", "scheduledAt",
		"workflowId", "workflowStep", "workflowRev", "workflowNeeds", "workflowNeedsNext", "workflowSavesSkips", "workflowSkipped",
		"protobufOffset":
		return true
	}
	return false
}

// NoticeType is the type of the job whose payload is the envelope of a cancelled one.
const NoticeType = "consumer.cancelled"
