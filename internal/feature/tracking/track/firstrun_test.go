package track

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

// pathComparison gives a store the short paths, and the memory store the general rules.
type pathComparison struct {
	*fixture
	mirror            mirror
	random            *rand.Rand
	accepted, refused int
}

func comparePaths(t *testing.T, store tracking.Store) *pathComparison {
	m := mirror{Backend: tracking.NewMemoryStore(), second: store, t: t}
	c := &pathComparison{fixture: withoutLoops(t, entryStore{m}, tracking.Options{}), mirror: m, random: rand.New(rand.NewPCG(1, 2))}
	_, wantFrom, _ := m.Events(c.ctx, "")
	_, gotFrom, _ := m.second.Events(c.ctx, "")
	jobs := 150
	if testenv.IsFull() {
		jobs = 400
	}
	for i := range jobs {
		c.runJob(strconv.Itoa(i))
	}
	equal(t, "events", eventsAfter(t, m.second, gotFrom), eventsAfter(t, m.Backend, wantFrom))
	for _, q := range []tracking.Query{{}, {Process: "q"}, {Type: "t"}} {
		agree(m, "counts", func(b recordstore.Backend) (map[tracking.State]int64, error) {
			return entryStore{b}.counts(c.ctx, q.Process, q.Type)
		})
		agree(m, "list", func(b recordstore.Backend) ([]recordstore.Listed, error) {
			return b.Scan(c.ctx, recordstore.Range{Filter: filterOf(&q), Ascending: true, Limit: 1000})
		})
	}
	agree(m, "work time", func(b recordstore.Backend) (time.Duration, error) {
		worked, err := b.WorkTime(c.ctx)
		return worked.Round(10 * time.Millisecond), err // Only the memory store keeps nanoseconds.
	})
	testenv.Must(t, errorOf(m.Due(c.ctx, time.Now().Add(2*jobrecord.ActiveLease), 1000)))
	return c
}

// runJob publishes a job and reports its run, which may arrive in parts, twice or out of order.
func (c *pathComparison) runJob(id string) {
	r := c.random
	job := c.order(id, "1", pick(r, nil, nil, nil, []any{"priority", "high"}, []any{"uniqueKey", id}, []any{"removeOnComplete", true},
		[]any{"publishId", "a"}, []any{"publishId", "b"})...)
	job.Type = pick(r, "t", "t", "nul\x00")
	c.usePlaces(places{"p": pick(r, "", "old", "new")})
	c.Published(c.ctx, pick(r, "p", "p", "p", "p", "q"), core.Outgoing{Job: job, Delay: pick(r, 0, 0, 0, 0, time.Hour)})
	testenv.Must(c.t, c.Flush(c.ctx))
	c.usePlaces(places{"p": pick(r, "", "new", "\"<é\x00")})
	start := c.runUpdate("p", job, "")
	start.Attempt.Worker = pick(r, "host:1", `"<é\x00`)
	start.MaxAttempts = r.IntN(3)
	whole := *start
	whole.Attempt.Outcome = pick(r, core.OutcomeSuccess, core.OutcomeSuccess, core.OutcomeSuccess, core.OutcomeDead)
	whole.Attempt.FinishedAt = start.At.Add(time.Duration(r.IntN(1e9)))
	whole.Result = pick(r, nil, nil, json.RawMessage(`{"a":  1}`), json.RawMessage(`"\u0000"`))
	whole.Checkpointed = pick(r, nil, nil, nil, nil, job.WithCheckpoint(core.Checkpoint{Value: json.RawMessage("1")}))
	end := whole
	end.Attempt.Version++
	for _, u := range pick(r, [][]*update{{&whole}, {start}, {start, &end}, {start, &end}, {&whole, &whole}, {start, start, &end}, {&end, start}}...) {
		if r.IntN(3) == 0 {
			c.disturb(job)
		}
		c.report(u)
		agreeOnRecords(c.ctx, c.mirror, id)
	}
}

// disturb does one of the things after which a record may need the general rules.
func (c *pathComparison) disturb(job *core.Job) {
	refs, _ := c.selected(tracking.Selection{IDs: []string{job.ID}, Process: "p"})
	other := c.runUpdate("p", job, pick(c.random, "", core.OutcomeReleased, core.OutcomeRequeued, core.OutcomeSuccess))
	other.At = other.At.Add(pick(c.random, 0, -time.Minute))
	other.Attempt.StartedAt = other.At
	switch c.random.IntN(8) {
	case 0:
		testenv.Must(c.t, errorOf(c.CancelAll(c.ctx, refs)))
	case 1:
		testenv.Must(c.t, errorOf(c.RemoveAll(c.ctx, refs)))
	case 2:
		c.enqueue(pick(c.random, "p", "q"), c.order(job.ID, "2", pick(c.random, nil, []any{"publishId", "a"})...))
	case 3, 5:
		c.send(other)
	case 4: // The job waits in admission, before this run or after it.
		other.Ran = false
		other.Waiting = true
		other.Reason = "rate limit"
		other.Attempt.Outcome = core.OutcomeReleased
		c.send(other)
	default:
		testenv.Must(c.t, c.store.modify(c.ctx, []string{job.ID}, func(n *jobrecord.Entry) {
			e := n.Records[0]
			e.Changed = true
			pick(c.random,
				func() { e.Progress = *newProgress(1, 4, nil) },
				func() { e.Result = json.RawMessage("7") },
				func() { e.Error = "postponed" },
				func() { e.Reports++ },
			)()
		}))
	}
}

func (c *pathComparison) report(u *update) {
	now := time.Now()
	byRules := c.store
	database := c.mirror.second.Database()
	if database != nil && u.isFirstRun() {
		refused, err := database.WriteFirstRuns(c.ctx, []recordstore.FirstRun{c.buffer.firstRun(u, now)}, now)
		testenv.Must(c.t, err)
		c.refused += len(refused)
		if len(refused) == 0 {
			c.accepted++
			byRules = entryStore{c.mirror.Backend}
		}
	}
	testenv.Must(c.t, byRules.modify(c.ctx, []string{u.Job.ID}, func(n *jobrecord.Entry) { c.rules.Apply(n, &u.Update, now) }))
}

func testShortPathsFollowTheRules(t *testing.T, db database) {
	c := comparePaths(t, tracking.NewPostgresStore(db))
	if min(c.accepted, c.refused) < 30 {
		t.Errorf("the short path has taken %d updates and refused %d", c.accepted, c.refused)
	}
}

func TestSinglePublishOnRedisFollowsTheRules(t *testing.T) {
	t.Parallel()
	comparePaths(t, redisstore.New(connect(t, testredis.Start(t).URL()), ""))
}

// readCounter counts the entries that the general rules read.
type readCounter struct {
	recordstore.Backend
	reads int
}

func (b *readCounter) Modify(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) error {
	if !likelyNew {
		b.reads += len(ids)
	}
	return b.Backend.Modify(ctx, ids, likelyNew, edit)
}

func testFirstRunsReadNoRecord(t *testing.T, db database) {
	const jobs = 300 // They take two transactions.
	counter := &readCounter{Backend: tracking.NewPostgresStore(db)}
	f := withoutLoops(t, entryStore{counter}, tracking.Options{})
	f.usePlaces(places{"p": "main"})
	var starts, ends []*update
	for _, id := range numbers(jobs) {
		job := f.order(id, id)
		if len(id) == 1 {
			job = f.order(id, id, "publishId", id)
		}
		f.Published(f.ctx, "p", core.Outgoing{Job: job})
		start := f.runUpdate("p", job, "")
		end := *start
		end.Attempt.Outcome = core.OutcomeSuccess
		end.Attempt.FinishedAt = start.At
		end.Attempt.Version++
		starts = append(starts, start)
		ends = append(ends, &end)
	}
	testenv.Must(t, f.Flush(f.ctx))
	f.send(starts...)
	equal(t, "reads for the starts", counter.reads, 0)
	testenv.Must(t, f.Cancel(f.ctx, "280"))
	counter.reads = 0
	ends[7].Attempt.Outcome = core.OutcomeDead
	f.send(ends...)
	equal(t, "reads for the outcomes", counter.reads, 2)
	equal(t, "cancellation found", ends[280].FoundCancelled, true)
	counts, err := f.Counts(f.ctx, "", "")
	testenv.Must(t, err)
	equal(t, "counts", []int64{counts[tracking.StateInactive], counts[tracking.StateActive], counts[tracking.StateComplete], counts[tracking.StateDead]}, []int64{0, 0, jobs - 1, 1})
}
