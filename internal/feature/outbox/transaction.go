package outbox

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/host"
)

// Publish writes jobs inside the caller's transaction: to their queue if that is a table of the same
// database, and otherwise to the outbox. It contacts no broker. Apart from tracking in that database, features see
// the jobs after the commit. A job that is left out as a duplicate gets the id of the first one.
func (f *Feature) Publish(ctx context.Context, tx database.Tx, name string, jobs []core.Outgoing) []error {
	firstIDs := map[int]string{}
	publisher, err := f.publisherIn(ctx, tx, name, func(position int, firstID string) { firstIDs[position] = firstID })
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	f.Tracing.InjectAll(ctx, jobs)
	sent := jobs
	if f.Config().Tracking != nil {
		sent = f.written.remember(name, jobs)
	}
	errs := publisher.PublishBatch(ctx, sent)
	for position, id := range firstIDs {
		jobs[position].Job.ID = id
	}
	return errs
}

func (f *Feature) publisherIn(ctx context.Context, tx database.Tx, name string, duplicate func(int, string)) (*core.Publisher, error) {
	process, err := f.Process(name)
	if err != nil {
		return nil, err
	}
	joined, err := f.Inserts.Join(tx, process)
	if err != nil { // No relay might ever read a row in the outbox.
		return nil, err
	}
	if joined == nil {
		return core.NewPublisher(host.LimitSize(Port{Tx: tx, Process: name}, process), core.PublisherConfig{}), nil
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
