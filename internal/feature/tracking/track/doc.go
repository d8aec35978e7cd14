// Package track records what happens to jobs, and reads and changes those records. A [Tracker] has four parts, whose
// files start with their names. Each part's struct lists all that it uses.
//
//	[Recorder]   observes publishes and runs, and passes cancellations on to running jobs
//	[Queries]    read, list, select and await jobs
//	[Actions]    cancel, replace and remove them
//	[Retention]  promotes due records and deletes old ones
//
// They share the store, its health, and the background tasks. The rules that change a record are in package jobrecord.
// docs/internals/tracking.md describes the whole.
//
// Only PostgreSQL stores a first run without a read. The entries on Redis are binary, so a script would have to decode
// each one on the server's single thread.
package track
