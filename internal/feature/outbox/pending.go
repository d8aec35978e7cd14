package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// writtenKept bounds how long a job that was rolled back hides the result of an earlier one.
	writtenKept = 30 * time.Second
	maxWritten  = 10_000
	// searchedRows is how many of the newest rows of a process are searched for a job.
	searchedRows  = 1000
	searchTimeout = time.Second
)

// written are the jobs with ids of their own that this program has recently put in the outbox. A
// client often has no connection to the database, so it cannot look there.
type written struct {
	mu   sync.Mutex
	jobs map[address]writtenJob
}

type address struct{ process, id string }

type writtenJob struct {
	publishID string
	at        time.Time
}

// remember returns the jobs to insert. It leaves out of its list those that the relay may drop as duplicates.
func (w *written) remember(process string, jobs []core.Outgoing) []core.Outgoing {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.jobs) >= maxWritten {
		w.forgetOldest()
	}
	jobs = slices.Clone(jobs)
	for i, out := range jobs {
		if out.Job == nil || out.Job.ID == "" || out.Job.Meta.Get("uniqueKey") != nil {
			continue
		}
		job := *out.Job // the caller may publish its job again
		if job.Meta.String(publishIDMember) == "" {
			_ = job.Meta.Set(publishIDMember, rand.Text()) // a string always encodes
		}
		jobs[i].Job = &job
		w.jobs[address{process, job.ID}] = writtenJob{job.Meta.String(publishIDMember), time.Now()}
	}
	return jobs
}

// forgetOldest keeps the newer half of the time that the jobs span.
func (w *written) forgetOldest() {
	oldest := time.Now()
	for _, job := range w.jobs {
		if job.at.Before(oldest) {
			oldest = job.at
		}
	}
	middle := oldest.Add(time.Since(oldest) / 2)
	maps.DeleteFunc(w.jobs, func(_ address, job writtenJob) bool { return !job.at.After(middle) })
}

func (w *written) hasLater(job tracking.Job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	latest, exists := w.jobs[address{job.Process, job.ID}]
	if !exists || time.Since(latest.at) > writtenKept {
		return false
	}
	recorded, err := core.Decode([]byte(`{"jobType":"any","meta":` + cmp.Or(string(job.Meta), "{}") + `}`))
	if err == nil && recorded.Meta.String(publishIDMember) != latest.publishID {
		return true
	}
	delete(w.jobs, address{job.Process, job.ID})
	return false
}

// HasLater reports whether the outbox may have a later job with the id of a recorded one. checked
// means that the database was read: the record may then have changed since. If the database fails,
// the answer is no.
func (f *Feature) HasLater(ctx context.Context, job tracking.Job) (later, checked bool) {
	if f.Config().Outbox != (config.Outbox{}) && !f.Embedded() {
		later, err := f.hasRow(ctx, job)
		if err == nil {
			return later, true
		}
	}
	return f.written.hasLater(job), false
}

func (f *Feature) hasRow(ctx context.Context, job tracking.Job) (found bool, err error) {
	db, err := f.Databases.Open(f.Config().Outbox.Database)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	const query = "SELECT job FROM consumer_outbox WHERE process = ? ORDER BY id DESC LIMIT ?"
	err = db.Read(ctx, func(tx *sqldb.Tx) error {
		size := 0
		return tx.Each(ctx, query, []any{job.Process, searchedRows}, func(rows *sql.Rows) (more bool, err error) {
			var body []byte
			if err := rows.Scan(&body); err != nil {
				return false, err
			}
			row, invalid := core.Decode(body)
			found = invalid == nil && row.ID == job.ID
			size += len(body)
			return !found && size < maxBatchBytes, nil
		})
	})
	return found, err
}
