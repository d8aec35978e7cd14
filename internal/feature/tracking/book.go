package tracking

import (
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/tracking"
)

// book answers from the current config.
type book struct{ service *host.Service }

// Locate implements addressbook.Book.
func (b *book) Locate(name string) addressbook.Place {
	process, err := b.service.Process(name)
	if err != nil {
		return addressbook.Place{}
	}
	return b.placeOf(process)
}

func (b *book) placeOf(process *config.Process) addressbook.Place {
	return addressbook.Place{Address: b.service.Address(process).String()}
}

// viewFor returns the tracker of an engine or a publisher. Those keep their address while a reload changes the config.
func (b *book) viewFor(tracker *tracking.Tracker, process *config.Process) *tracking.Tracker {
	view := tracker.In("")
	addressbook.Set(view, pinnedBook{book: b, place: b.placeOf(process)})
	return view
}

// pinnedBook is asked about one process only.
type pinnedBook struct {
	*book
	place addressbook.Place
}

// Locate implements addressbook.Book.
func (b pinnedBook) Locate(string) addressbook.Place { return b.place }
