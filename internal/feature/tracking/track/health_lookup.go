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
func (h *health) lookUp(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	if len(ids) == 0 {
		ids = []string{""}
	}
	began := time.Now()
	markers, err := h.awaitMarkers(ctx, ids)
	if wait.HasEnded(ctx) {
		return markers, err
	}
	h.observe(&h.lookups, err, began)
	if err == nil {
		h.noteLookupTime(time.Since(began))
	}
	return markers, err
}

// awaitMarkers gives the store outageWait to answer. The call may be on a connection that a failover has left
// dead, so it is hedged: a short further call starts after each storeTimeout, and the first answer counts.
func (h *health) awaitMarkers(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	type answer struct {
		markers map[string]*jobrecord.Marker
		err     error
	}
	answers := make(chan answer, 1)
	ask := func(timeout time.Duration) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		markers, err := h.store.markers(limited, ids)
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

func (h *health) noteLookupTime(took time.Duration) {
	h.lookupTime.Store(int64(took))
	if took < slowLookup {
		h.slowLookups.Store(0)
		writeerr.Report(h, writeerr.Lookup, nil)
	} else if h.slowLookups.Add(1) >= slowLookupLimit {
		writeerr.Report(h, writeerr.Lookup, errSlow)
	}
}

func (h *health) isSlow() bool { return h.slowLookups.Load() >= slowLookupLimit }

// allowForLatency extends the time limit of an operation by as many round trips as a large write takes.
func (h *health) allowForLatency(timeout time.Duration) time.Duration {
	const roundTrips = 8
	return timeout + roundTrips*time.Duration(h.lookupTime.Load())
}
