package pgsql

// AnnouncementChannel tells hosts that a rarely changed row is worth another read.
const AnnouncementChannel = "consumer_state"

// Announce returns the statement that notifies AnnouncementChannel. Transactions with it commit one at a time.
func Announce() Statement { return Exec("NOTIFY " + AnnouncementChannel) }

// Listener is a DB that may be listening for announcements.
type Listener interface {
	// Announcements returns a number that grows with each one, and whenever one may have been missed.
	Announcements() (count int64, isListening bool)
}
