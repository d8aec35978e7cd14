package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// CopyFor returns the copy of an event for one subscriber. It has the event's id, and is a publish of its own to tracking.
func CopyFor(process string, event core.Outgoing) core.Outgoing {
	job := *event.Job
	job.Meta.Delete(jobrecord.RevisionKey)
	if id := job.Meta.Text(jobrecord.PublishIDKey); id != "" {
		_ = job.Meta.Set(jobrecord.PublishIDKey, id+"/"+process) // A string always encodes.
	}
	return core.Outgoing{Job: &job, Delay: event.Delay}
}

// copier publishes the events of a topic as a copy to each of its processes.
type copier struct {
	publishers *Publishers
	topic      *config.Process
	// holders has the processes that have each event whose publish has failed for others. A resend leaves them out.
	holders eventMemory[[]string]
}

// Publish implements core.PublishPort. No message reaches it, because intercept ends the chain.
func (*copier) Publish(_ context.Context, messages []core.Message) []error {
	return slices.Repeat([]error{errors.ErrUnsupported}, len(messages))
}

// Close implements core.PublishPort. The publishers of the processes stay open.
func (*copier) Close(context.Context) error { return nil }

func (c *copier) intercept(core.PublishFunc) core.PublishFunc { return c.publish }

// publish sends to all processes at once, so that a broker that hangs holds up no other.
func (c *copier) publish(ctx context.Context, events []core.Outgoing) []error {
	processes := c.topic.Topic.Processes
	holders := make([][]string, len(events))
	// results has a row for each event, with the error of each process.
	results := make([][]error, len(events))
	for i, event := range events {
		results[i] = make([]error, len(processes))
		if !c.holders.isEmpty() {
			holders[i], _ = c.holders.take(keyOfJob(event.Job))
		}
	}
	var sending sync.WaitGroup
	for n, process := range processes {
		sending.Go(func() {
			var copies []core.Outgoing
			var positions []int
			for i, event := range events {
				if !slices.Contains(holders[i], process) {
					copies = append(copies, CopyFor(process, event))
					positions = append(positions, i)
				}
			}
			for j, err := range c.publishers.Forward(ctx, process, copies) {
				results[positions[j]][n] = err
			}
		})
	}
	sending.Wait()
	errs := make([]error, len(events))
	for i, event := range events {
		errs[i] = c.resultOf(event.Job, results[i])
	}
	if errors.Join(errs...) == nil {
		return nil
	}
	return errs
}

// resultOf combines the results of the copies of one event. It is a duplicate only if it is one for every process.
func (c *copier) resultOf(event *core.Job, results []error) error {
	var holders, failures []string
	var failure error
	for n, err := range results {
		process := c.topic.Topic.Processes[n]
		if err == nil || errors.Is(err, duplicate.ErrDuplicate) {
			holders = append(holders, process)
			continue
		}
		failures = append(failures, fmt.Sprintf("%s: %s", process, err))
		if !errors.Is(failure, publisherr.ErrUnconfirmed) {
			failure = err
		}
	}
	switch {
	case failure == nil && slices.Contains(results, nil):
		return nil
	case failure == nil && len(results) > 0:
		return results[0]
	case failure == nil:
		return nil
	case len(holders) == 0:
		return fmt.Errorf("no copy is confirmed for %s: %w", strings.Join(c.topic.Topic.Processes, ", "), failure)
	}
	c.holders.put(keyOfJob(event), holders)
	// The causes are only quoted, because one that says "not stored" would be wrong for the event.
	return markedError{
		text:  fmt.Sprintf("the event has reached %s, but its copy is missing for %s", strings.Join(holders, ", "), strings.Join(failures, "; and for ")),
		marks: []error{publisherr.ErrUnconfirmed, brokerops.ErrPartlyDelivered},
	}
}

// markedError belongs to classes that its text does not mention.
type markedError struct {
	text  string
	marks []error
}

func (e markedError) Error() string   { return e.text }
func (e markedError) Unwrap() []error { return e.marks }
