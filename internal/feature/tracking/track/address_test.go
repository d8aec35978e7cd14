package track

import (
	"context"
	"errors"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// places is a book with the address of each process.
type places map[string]string

func (p places) Locate(process string) jobrecord.Place {
	return jobrecord.Place{Address: p[process]}
}

type locator interface {
	Locate(process string) jobrecord.Place
}

// placesHost is a host that knows only addresses.
type placesHost struct{ locator }

func (placesHost) HeldIDs(context.Context, string) (map[string]bool, error) {
	return nil, errors.ErrUnsupported
}
func (placesHost) WantsNotices(string) bool                           { return false }
func (placesHost) Release(context.Context, []*jobrecord.Cancellation) {}

func (f *fixture) usePlaces(l locator) { f.host.set(placesHost{l}) }

func TestRecordHasTheAddressWhereItsJobWasLastSeen(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		want := func(address string) {
			t.Helper()
			page, err := r.List(r.ctx, tracking.Query{})
			testenv.Must(t, err)
			equal(t, "records", len(page.Jobs), 1)
			equal(t, "address", page.Jobs[0].Address, address)
		}
		r.usePlaces(places{"p": "published"})
		job := r.enqueue("p", r.newPublish("j"))
		want("published")

		r.usePlaces(places{"p": "received"})
		r.ran("p", job, core.OutcomeRequeued)
		r.usePlaces(places{"p": "published"})
		r.enqueue("p", job) // The publisher's report is late.
		want("received")

		r.usePlaces(places{"p": "moved"})
		testenv.Must(t, r.Moved(r.ctx, "p", "p", []string{"j"}))
		want("moved")

		r.downgrade("j")
		want("")
	})
}
