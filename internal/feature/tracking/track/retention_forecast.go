package track

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// evictionNotice is how long an eviction is reported.
	evictionNotice = 15 * time.Minute

	// A forecast reads sampleSize records of each process and state that has at least fewestForecast.
	sampleSize, fewestForecast = 8, 100
	// shortestRateSpan keeps a short burst from counting as the usual rate.
	shortestRateSpan = time.Minute

	// Redis needs recordOverhead bytes for the hashes and sorted sets of a record, which have keyCopies of its key.
	// termOverhead is the same for an indexed field, and lineOverhead for a log line.
	recordOverhead, keyCopies, termOverhead, lineOverhead = 400, 4, 150, 16
)

// RetentionWarning says in a sentence that finished records do not fit into the memory of a Redis store, or returns "".
// It warns if records were evicted within 15 minutes, or if they will not fit at the present rate of jobs. It makes that
// forecast only once they fill a share of their room, from 0 to 1. It changes no data.
func (rt *Retention) RetentionWarning(ctx context.Context, share float64) (string, error) {
	memory := rt.store.ServerMemory()
	if memory == nil {
		return "", nil
	}
	usage, err := memory.Usage(ctx)
	switch {
	case err != nil:
		return "", storeError(err)
	case time.Since(usage.EvictedAt) < evictionNotice:
		return "the tracking store has run short of memory, so finished records were deleted before the end of their retention, successes first", nil
	case usage.Limit == 0, float64(usage.Used) < share*float64(usage.Limit):
		return "", nil
	}
	size, err := rt.forecast(ctx)
	room := size.present + float64(max(usage.Limit-usage.Used, 0))
	if err != nil || size.eventual <= room || size.present < share*room {
		return "", storeError(err)
	}
	const text = "at the present rate of jobs, the finished records will need about %s, and the tracking store has room for %s"
	return fmt.Sprintf(text, roundedSize(size.eventual), roundedSize(room)), nil
}

// recordsSize is the estimated bytes of some records now, and once as many expire as are added.
type recordsSize struct{ present, eventual float64 }

func (rt *Retention) forecast(ctx context.Context) (total recordsSize, err error) {
	processes, err := rt.store.Processes(ctx)
	if err != nil {
		return total, err
	}
	for _, process := range processes {
		counts, err := rt.store.counts(ctx, process, "")
		if err != nil {
			return total, err
		}
		for _, state := range finishedStates {
			size, err := rt.forecastIndex(ctx, process, state, counts[state])
			if err != nil {
				return total, err
			}
			total.present += size.present
			total.eventual += size.eventual
		}
	}
	return total, nil
}

// forecastIndex takes the rate from the newer half of the records. That follows a lasting rise, and evens out a peak.
func (rt *Retention) forecastIndex(ctx context.Context, process string, state tracking.State, count int64) (recordsSize, error) {
	if count < fewestForecast {
		return recordsSize{}, nil
	}
	newer := int(count / 2)
	middle, err := rt.store.scan(ctx, tracking.Query{Process: process, State: state, Ascending: true, Offset: newer, Limit: sampleSize}, 0)
	if err != nil {
		return recordsSize{}, err
	}
	bytes, age, err := rt.measure(ctx, keysOf(middle))
	perSecond := float64(newer) / max(age, shortestRateSpan).Seconds()
	eventual := perSecond * rt.rules.Retention(jobrecord.State(state)).Seconds()
	if state == tracking.StateComplete {
		eventual = min(eventual, float64(rt.options.MaxComplete)+perSecond*surplusInterval.Seconds())
	}
	return recordsSize{present: bytes * float64(count), eventual: bytes * eventual}, err
}

// measure returns the mean size of some finished records, and the time since the first of them has finished.
func (rt *Retention) measure(ctx context.Context, keys []string) (bytes float64, age time.Duration, err error) {
	loaded, err := rt.store.Load(ctx, keys)
	if err != nil {
		return 0, 0, err
	}
	for i := range loaded.Envelopes {
		n, err := jobrecord.Read(jobrecord.IDOf(keys[i]), loaded.Entries, i)
		if err != nil {
			return 0, 0, err
		}
		r := n.At(keys[i])
		if r == nil || !r.State.Finished() {
			continue
		}
		size := recordOverhead + keyCopies*len(keys[i]) + termOverhead*len(rt.options.Index) + len(n.Encode()) + len(loaded.Envelopes[i])
		if r.HasLogs {
			lines, err := rt.store.Logs(ctx, keys[i])
			if err != nil {
				return 0, 0, err
			}
			for _, line := range lines {
				size += lineOverhead + len(line.Text)
			}
		}
		bytes += float64(size) / float64(len(keys))
		age = max(age, time.Since(r.FinishedAt))
	}
	return bytes, age, nil
}

func roundedSize(bytes float64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", bytes/(1<<30))
	}
	return fmt.Sprintf("%.0f MiB", bytes/(1<<20))
}
