package host

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// QueueSample is the result of Stats at some time. Readers share it, so they change nothing that it points to.
type QueueSample struct {
	Stats    core.QueueStats
	Retrying *int64 // See Recount.
	// At is on the clock of this program, whichever host has counted.
	At  time.Time
	Err error
}

// TakeSample counts the jobs of a process now. Whatever counts again and again uses Samples instead.
func (q *Queues) TakeSample(ctx context.Context, process string) QueueSample {
	sample := QueueSample{At: time.Now()}
	sample.Stats, sample.Err = q.BrokerStats(ctx, process)
	if sample.Err == nil {
		sample.Retrying = q.Recount(ctx, process, &sample.Stats)
	}
	return sample
}

// Samples gives out the samples that the hosts of a fleet share.
type Samples interface {
	// Recent returns a sample of each process for somebody who is watching, within a few seconds.
	Recent(ctx context.Context, processes ...string) []QueueSample
	// Latest returns a sample for metrics. It counts only if no host has done so for a while.
	Latest(ctx context.Context, process string) QueueSample
	// Expire makes this program do without the samples so far, after an operator has changed something.
	Expire()
}

// Samples returns the samples of the feature that shares them, or else FreshSamples.
func (q *Queues) Samples() Samples {
	for _, a := range q.features.list {
		if a.Samples != nil {
			return a.Samples
		}
	}
	return q.FreshSamples()
}

// FreshSamples counts for each call, as suits a command that runs once.
func (q *Queues) FreshSamples() Samples { return freshSamples{q} }

// SampleTimeout limits the wait for a broker's counts.
const SampleTimeout = 5 * time.Second

type freshSamples struct{ queues *Queues }

func (f freshSamples) Recent(ctx context.Context, processes ...string) []QueueSample {
	return wait.All(processes, func(process string) QueueSample { return f.Latest(ctx, process) })
}

func (f freshSamples) Latest(ctx context.Context, process string) QueueSample {
	ctx, cancel := context.WithTimeout(ctx, SampleTimeout)
	defer cancel()
	return f.queues.TakeSample(ctx, process)
}

func (freshSamples) Expire() {}

// WatchQueue exports the latest sample of a process.
func (q *Queues) WatchQueue(metrics Exporter, process string) {
	metrics.WatchQueueSamples(process, func(ctx context.Context) (core.QueueStats, time.Time, error) {
		sample := q.Samples().Latest(ctx, process)
		return sample.Stats, sample.At, sample.Err
	})
}
