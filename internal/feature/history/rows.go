package history

import (
	"time"

	"github.com/goconsumer/consumer/internal/state/table"
)

var (
	seriesRows  = table.New[seriesRow]("consumer_history")
	backlogRows = table.New[backlogRow]("consumer_history_backlog")
	samplerRows = table.New[samplerRow]("consumer_history_samplers")
	writerRows  = table.New[writerRow]("consumer_history_writers")
)

// period identifies a bucket.
type period struct {
	process             string
	step                time.Duration
	startsAt, expiresAt time.Time
}

func newPeriod(process string, step, index int64) period {
	return period{process: process, step: time.Duration(step) * time.Second, startsAt: time.Unix(index*step, 0)}
}

// lifetime is the time from the start of a bucket to its expiry, in seconds.
func (r resolution) lifetime() int64 { return 2*r.step + r.span }

func (r resolution) periodAt(process string, at time.Time) period {
	p := newPeriod(process, r.step, at.Unix()/r.step)
	p.expiresAt = p.startsAt.Add(time.Duration(r.lifetime()) * time.Second)
	return p
}

// periodsAt returns the buckets of a time that have not expired by now.
func periodsAt(process string, at, now time.Time) (periods []period) {
	for _, r := range resolutions {
		p := r.periodAt(process, at)
		if p.expiresAt.After(now) {
			periods = append(periods, p)
		}
	}
	return periods
}

// series returns a row without jobs.
func (p period) series(name string) seriesRow {
	return seriesRow{Process: p.process, Step: p.step, Series: name, StartsAt: p.startsAt, ExpiresAt: p.expiresAt}
}

// backlog returns a row without a sample.
func (p period) backlog() backlogRow {
	return backlogRow{
		Process: p.process, Step: p.step, StartsAt: p.startsAt, ExpiresAt: p.expiresAt,
		Ready: unknownCount, Running: unknownCount, Delayed: unknownCount, DeadLetters: unknownCount,
	}
}

// seriesRow is the tally of all jobs in a bucket, or of one type.
type seriesRow struct {
	Process    string        `db:"process,key"`
	Step       time.Duration `db:"step,key"`
	Series     string        `db:"series,key"`
	StartsAt   time.Time     `db:"starts_at,key"`
	Completed  int64         `db:"completed"`
	Discarded  int64         `db:"discarded"`
	Dead       int64         `db:"dead"`
	Retried    int64         `db:"retried"`
	WaitSum    float64       `db:"wait_nanoseconds"`
	RunSum     float64       `db:"run_nanoseconds"`
	Histograms string        `db:"histograms"` // the rest of the encoded tally
	// NamedTypes counts the job types of the bucket. It is set only in the series totalField.
	NamedTypes int       `db:"named_types"`
	ExpiresAt  time.Time `db:"expires_at"`
}

func (r seriesRow) tally() *tally {
	t := &tally{
		completed: float64(r.Completed), discarded: float64(r.Discarded), dead: float64(r.Dead), retried: float64(r.Retried),
		waitSum: r.WaitSum, runSum: r.RunSum,
	}
	t.addEncoded(r.Histograms)
	return t
}

// plus returns the row with the jobs of an encoded tally added.
func (r seriesRow) plus(encoded string) seriesRow {
	t := r.tally()
	t.addEncoded(encoded)
	r.Completed = int64(t[completed])
	r.Discarded = int64(t[discarded])
	r.Dead = int64(t[dead])
	r.Retried = int64(t[retried])
	r.WaitSum = t[waitSum]
	r.RunSum = t[runSum]
	clear(t[:waitBins])
	r.Histograms = t.encode()
	return r
}

const unknownCount = -1

type backlogRow struct {
	Process     string        `db:"process,key"`
	Step        time.Duration `db:"step,key"`
	StartsAt    time.Time     `db:"starts_at,key"`
	Ready       int64         `db:"ready"`
	Running     int64         `db:"in_flight"`
	Delayed     int64         `db:"delayed"`
	DeadLetters int64         `db:"dead_letters"`
	ExpiresAt   time.Time     `db:"expires_at"`
}

// counts has the order of Backlog.counts.
func (r *backlogRow) counts() []*int64 {
	return []*int64{&r.Ready, &r.Running, &r.Delayed, &r.DeadLetters}
}

func (r backlogRow) raisedTo(sample Backlog) backlogRow {
	peaks := r.counts()
	for i, n := range sample.counts() {
		if *n != nil {
			*peaks[i] = max(*peaks[i], **n)
		}
	}
	return r
}

// encode is Backlog.encode.
func (r backlogRow) encode() string {
	var text []byte
	for i, n := range r.counts() {
		if *n != unknownCount {
			text = appendPair(text, i, float64(*n))
		}
	}
	return string(text)
}

// samplerRow is the latest claim of a process's backlog sample.
type samplerRow struct {
	Process   string    `db:"process,key"`
	ClaimedAt time.Time `db:"claimed_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

// writerRow is the latest write of an OS process.
type writerRow struct {
	Process   string    `db:"process,key"`
	Writer    string    `db:"writer,key"`
	Sequence  int64     `db:"sequence"`
	ExpiresAt time.Time `db:"expires_at"`
}
