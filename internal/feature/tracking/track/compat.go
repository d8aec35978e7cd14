package track

import "github.com/goconsumer/consumer/internal/shared/jobrecord"

// keyIsInEnvelope is true for a cancelled record in the base layout, which stores no unique key.
func keyIsInEnvelope(e *jobrecord.Edit) bool {
	p := e.Current()
	return p != nil && p.Tag == jobrecord.UnknownTag && e.MayOwnKey(*p)
}

// isSharedWith reports whether a record is that of an earlier release for two subscribers, and shows the other one.
func isSharedWith(host jobrecord.Host, r *jobrecord.Record, process string) bool {
	return process != "" && r.PublishedAs == process && areSubscribers(host, process, r.Process)
}
