package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Publish writes jobs inside the caller's transaction: to their queue if that is a table of the same
// database, and otherwise to the outbox. It contacts no broker. Apart from tracking in that database, features see
// the jobs after the commit. A job that is left out as a duplicate gets the id of the first one.
func (f *Feature) Publish(ctx context.Context, tx database.Tx, name string, jobs []core.Outgoing) []error {
	to, err := f.Destination(name)
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	f.Tracing.InjectAll(ctx, jobs)
	subscribers, err := f.Publishers.CopiesOf(to)
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	if len(subscribers) > 0 {
		return f.publishCopies(ctx, tx, to, subscribers, jobs)
	}
	write, err := f.writerIn(ctx, tx, to)
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	return write(ctx, jobs)
}

// publishCopies writes the events of a topic for each of its processes. It checks everything first, so that only a
// statement can fail after the first copy. The transaction must then be rolled back.
func (f *Feature) publishCopies(ctx context.Context, tx database.Tx, topic *config.Process, subscribers []*config.Process, events []core.Outgoing) []error {
	var err error
	for _, event := range events {
		err = cmp.Or(err, f.Publishers.CheckOptions(topic, event))
	}
	writers := make([]core.PublishFunc, len(subscribers))
	for n, subscriber := range subscribers {
		if err == nil {
			writers[n], err = f.writerIn(ctx, tx, subscriber)
		}
	}
	if err != nil {
		return slices.Repeat([]error{err}, len(events))
	}
	firstIDs := make([][]string, len(events))
	for n, write := range writers {
		copies := slicex.Map(events, func(event core.Outgoing) core.Outgoing { return host.CopyFor(subscribers[n].Name, event) })
		if err := errors.Join(write(ctx, copies)...); err != nil {
			return slices.Repeat([]error{fmt.Errorf("subscriber %s: %w", subscribers[n].Name, err)}, len(events))
		}
		for i, written := range copies {
			firstIDs[i] = append(firstIDs[i], written.Job.ID)
		}
	}
	for i, event := range events {
		if !slices.Contains(firstIDs[i], event.Job.ID) { // It is a duplicate for every subscriber.
			event.Job.ID = firstIDs[i][0]
		}
	}
	return nil
}

// writerIn returns the function that writes the jobs of a process, or the events of a topic at a broker.
func (f *Feature) writerIn(ctx context.Context, tx database.Tx, to *config.Process) (core.PublishFunc, error) {
	firstIDs := map[int]string{}
	publisher, err := f.publisherIn(ctx, tx, to, func(position int, firstID string) { firstIDs[position] = firstID })
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		sent := jobs
		if f.Config().Tracking != nil && to.Topic == nil {
			sent = f.written.remember(to.Name, jobs)
		}
		errs := publisher.PublishBatch(ctx, sent)
		for position, id := range firstIDs {
			jobs[position].Job.ID = id
		}
		return errs
	}, err
}

func (f *Feature) publisherIn(ctx context.Context, tx database.Tx, process *config.Process, duplicate func(int, string)) (*core.Publisher, error) {
	joined, err := f.Inserts.Join(tx, process)
	if err != nil { // No relay might ever read a row in the outbox.
		return nil, err
	}
	if joined == nil {
		return core.NewPublisher(host.LimitSize(Port{Tx: tx, Process: process.Name}, process), core.PublisherConfig{}), nil
	}
	keys := f.Config().State
	if tx.Query == nil || keys == nil || keys.Transport != process.Transport {
		duplicate = nil
	}
	port, err := joined.Port(f.Binding(process), duplicate)
	if err != nil {
		return nil, err
	}
	var extensions []core.Extension
	if f.Tracker != nil {
		if err := f.Publishers.VerifyProducer(ctx); err != nil {
			return nil, err
		}
		extensions = append(extensions, f.Tracker.Recorder.TxExtension(process.Name))
	}
	return f.Publishers.PublisherThrough(process, port, extensions), nil
}
