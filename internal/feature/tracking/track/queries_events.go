package track

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

func matchesFilter(f tracking.EventFilter, e *tracking.Event) bool {
	matchesJob := f.JobID == "" || f.JobID == e.JobID
	matchesProcess := f.Process == "" || f.Process == e.Process
	return e.Name == tracking.EventGap || (matchesJob && matchesProcess)
}

const eventPollInterval = 100 * time.Millisecond

// Subscribe delivers the events of all hosts in order. The channel is closed when ctx
// ends or the tracker is first drained or closed; store outages only delay it. Each subscriber reads the
// store at its own pace, so a slow one delays nobody else.
func (qs *Queries) Subscribe(ctx context.Context, filter tracking.EventFilter) (<-chan tracking.Event, error) {
	qs.recorder.background.wakeIfHeld()
	events, position, err := qs.store.Events(ctx, filter.After)
	if errors.Is(err, recordstore.ErrBadPosition) {
		return nil, fmt.Errorf("%w: %q is not an event id", tracking.ErrInvalid, filter.After)
	}
	if err != nil {
		return nil, storeError(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	end := qs.drained
	if end.Err() != nil {
		end = qs.closed
	}
	stop := context.AfterFunc(end, cancel)
	out := make(chan tracking.Event)
	go func() {
		defer close(out)
		defer cancel()
		defer stop()
		for deliver(ctx, out, events, filter) && (len(events) > 0 || wait.Sleep(ctx, eventPollInterval)) {
			more, next, err := qs.store.Events(ctx, position)
			events = more
			if err == nil {
				position = next
			}
		}
	}()
	return out, nil
}

// deliver sends the matching events. It reports false once ctx has ended.
func deliver(ctx context.Context, out chan<- tracking.Event, events []jobrecord.Event, filter tracking.EventFilter) bool {
	for _, stored := range events {
		event := tracking.Event{
			ID: stored.ID, Name: tracking.EventName(stored.Name), Time: stored.Time, JobID: stored.JobID, Process: stored.Process, Type: stored.Type,
			State: tracking.State(stored.State), Attempt: stored.Attempt, Progress: stored.Progress, Error: stored.Error,
		}
		isHidden := event.Name != tracking.EventGap && !access.Serves(ctx, event.Process)
		if isHidden || !matchesFilter(filter, &event) {
			continue
		}
		select {
		case out <- event:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}
