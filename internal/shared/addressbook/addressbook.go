// Package addressbook passes addresses into and out of package tracking, without adding to its exported API.
// An address has the form of address.Address.String, and is empty if it is unknown.
package addressbook

// Book is what a tracker knows about the processes of its program.
type Book interface {
	// Locate returns where a process publishes and receives. It contacts no server.
	Locate(process string) Place
}

// Place is where the jobs of a process are.
type Place struct {
	Address string
	// Peers is nil if the broker gives each message to only one queue.
	Peers Peers
}

// Peers knows which processes subscribe to the same events.
type Peers interface {
	// Subscribers names the other processes that are known to receive the events of a process.
	Subscribers(process string) []string
	// AreApart reports whether two processes at different addresses each run their own copy of a message.
	// Otherwise it has been moved, or first is only a producer's name for the topic. hasWorker means
	// that first is known to be more than that.
	AreApart(first, second string, hasWorker bool) bool
}

// Holder is embedded in tracking.Tracker.
type Holder struct{ book Book }

func (h *Holder) holder() *Holder { return h }

// Tracker is a *tracking.Tracker.
type Tracker interface{ holder() *Holder }

// Set gives a book to one view of a tracker, and to the views that are made from it afterwards.
func Set(t Tracker, book Book) { t.holder().book = book }

// Locate asks the book of a tracker. Without one, no place is known.
func Locate(t Tracker, process string) Place {
	book := t.holder().book
	if book == nil {
		return Place{}
	}
	return book.Locate(process)
}

// Label is embedded in tracking.Job.
type Label struct{ text string }

// NewLabel returns the label of a job at an address.
func NewLabel(address string) Label { return Label{address} }

func (l Label) label() Label { return l }

// AddressOf returns the address at which the current publish of a tracking.Job was last seen.
func AddressOf(job interface{ label() Label }) string { return job.label().text }
