package pgsql

import "github.com/goconsumer/consumer/core"

// JobRecords are the tracking records that travel with a publish; see package copublish. Their methods
// add only the records of new job ids. The tracker writes the others afterwards.
type JobRecords interface {
	// AreIn reports whether the tracker uses this very pool.
	AreIn(db DB) bool
	// Insert returns the statements for the records of some of the publish's messages. The driver limits their
	// wait for locks, and calls committed after it has committed them.
	Insert(msgs []core.Message) (statements []Statement, committed func())
	// JSON is Insert for an application's transaction. It returns the argument of the SQL function
	// consumer_add_records, or nil.
	JSON(msgs []core.Message) []byte
}
