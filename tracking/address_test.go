package tracking

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/internal/testenv"
)

// places is a book with the address of each process.
type places map[string]string

func (p places) Locate(process string) addressbook.Place {
	return addressbook.Place{Address: p[process]}
}

// locate replaces the view of the fixture, because the tracker's loops may be reading the first one.
func (f *fixture) locate(book addressbook.Book) {
	f.Tracker = f.In("")
	addressbook.Set(f.Tracker, book)
}

func TestRecordHasTheAddressWhereItsJobWasLastSeen(t *testing.T) {
	withRig(t, Options{}, func(t *testing.T, r *rig) {
		want := func(address string) {
			t.Helper()
			page, err := r.List(r.ctx, Query{})
			testenv.Must(t, err)
			equal(t, "records", len(page.Jobs), 1)
			equal(t, "address", addressbook.AddressOf(page.Jobs[0]), address)
		}
		r.locate(places{"p": "published"})
		job := r.enqueue("p", r.newPublish("j"))
		want("published")

		r.locate(places{"p": "received"})
		r.ran("p", job, core.OutcomeRequeued)
		r.locate(places{"p": "published"})
		r.enqueue("p", job) // The publisher's report is late.
		want("received")

		r.locate(places{"p": "moved"})
		testenv.Must(t, r.Moved(r.ctx, "p", "p", []string{"j"}))
		want("moved")

		r.downgrade("j")
		want("")
	})
}
