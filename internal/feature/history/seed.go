package history

import (
	"context"
	"math"
	"time"
)

// SampleJobs are made-up jobs of one type. Their times spread from half to twice Wait and Run.
type SampleJobs struct {
	Type                                string
	Completed, Discarded, Dead, Retried float64
	Wait, Run                           time.Duration
}

// Seed overwrites the hour, day and week of a process with sample data, for the demo. Call it
// before any host runs. sample describes the period from a time on.
func (f *Feature) Seed(ctx context.Context, process string, sample func(from time.Time, length time.Duration) ([]SampleJobs, Backlog)) error {
	store, _, err := f.openStore()
	if err != nil {
		return err
	}
	now := time.Now()
	var values []seeded
	for _, r := range resolutions[1:] {
		w := newWindow(r, now)
		for i := range w.newSeries() {
			jobs, backlog := sample(w.start(i), min(w.start(i+1).Sub(w.start(i)), now.Sub(w.start(i))))
			lifetime := w.start(i+2).Sub(now) + time.Duration(r.span)*time.Second
			put := func(series, encoded string) {
				values = append(values, seeded{step: r.step, index: w.first + int64(i), series: series, encoded: encoded, lifetime: lifetime})
			}
			put(backlogField, backlog.encode())
			var total tally
			for _, some := range jobs {
				t := some.tally()
				total.add(t)
				put(typePrefix+some.Type, t.encode())
			}
			put(totalField, total.encode())
		}
	}
	return store.seed(ctx, process, values)
}

func (j SampleJobs) tally() *tally {
	t := &tally{completed: math.Round(j.Completed), discarded: math.Round(j.Discarded), dead: math.Round(j.Dead), retried: math.Round(j.Retried)}
	factors := []float64{0.5, 0.8, 1, 1.2, 2}
	n := math.Ceil(t.attempts() / float64(len(factors)))
	for _, factor := range factors {
		wait, run := factor*float64(j.Wait), factor*float64(j.Run)
		t[waitSum] += n * wait
		t[waitBins+binOf(time.Duration(wait))] += n
		t[runSum] += n * run
		t[runBins+binOf(time.Duration(run))] += n
	}
	return t
}
