package track

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// slowLookupLimit consecutive lookups slower than slowLookup are reported. They are no outage.
const (
	slowLookup      = 250 * time.Millisecond
	slowLookupLimit = 3
)

var errSlow = errors.New("the store answers slowly")

// lookUp returns the markers of jobs. Without ids it only checks the store.
func (t *Tracker) lookUp(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	if len(ids) == 0 {
		ids = []string{""}
	}
	began := time.Now()
	markers, err := t.awaitMarkers(ctx, ids)
	if wait.HasEnded(ctx) {
		return markers, err
	}
	t.observe(&t.lookups, err, began)
	if err == nil {
		t.noteLookupTime(time.Since(began))
	}
	return markers, err
}

// awaitMarkers gives the store outageWait to answer. The call may be on a connection that a failover has left
// dead, so it is hedged: a short further call starts after each storeTimeout, and the first answer counts.
func (t *Tracker) awaitMarkers(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	type answer struct {
		markers map[string]*jobrecord.Marker
		err     error
	}
	answers := make(chan answer, 1)
	ask := func(timeout time.Duration) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		markers, err := t.store.markers(limited, ids)
		isFailedHedge := err != nil && timeout < outageWait
		if isFailedHedge {
			return
		}
		select {
		case answers <- answer{markers: markers, err: err}:
		default:
		}
	}
	go ask(outageWait)
	for {
		select {
		case first := <-answers:
			return first.markers, first.err
		case <-time.After(storeTimeout):
			go ask(storeTimeout)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (t *Tracker) noteLookupTime(took time.Duration) {
	t.lookupTime.Store(int64(took))
	if took < slowLookup {
		t.slowLookups.Store(0)
		writeerr.Report(t, writeerr.Lookup, nil)
	} else if t.slowLookups.Add(1) >= slowLookupLimit {
		writeerr.Report(t, writeerr.Lookup, errSlow)
	}
}

func (t *Tracker) isSlow() bool { return t.slowLookups.Load() >= slowLookupLimit }

// allowForLatency extends the time limit of an operation by as many round trips as a large write takes.
func (t *Tracker) allowForLatency(timeout time.Duration) time.Duration {
	const roundTrips = 8
	return timeout + roundTrips*time.Duration(t.lookupTime.Load())
}
