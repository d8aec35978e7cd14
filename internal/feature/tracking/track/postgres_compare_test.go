package track

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// mirror is a memory store that gives a second store the same changes.
type mirror struct {
	recordstore.Backend
	second recordstore.Backend
	t      *testing.T
}

func (m mirror) Modify(ctx context.Context, ids []string, _ bool, edit recordstore.Editor) error {
	return m.Backend.Modify(ctx, ids, false, func(ids []string, want jobrecord.Source) []recordstore.Change {
		changes := edit(ids, want)
		// The second store goes first, because the memory store puts its numbers into the changes.
		testenv.Must(m.t, m.second.Modify(ctx, ids, false, func(_ []string, got jobrecord.Source) []recordstore.Change {
			equal(m.t, "entries", bytesOf(m.t, got, len(ids)), bytesOf(m.t, want, len(ids)))
			return changes
		}))
		return changes
	})
}

// bytesOf returns the entries of any store in one form.
func bytesOf(t *testing.T, entries jobrecord.Source, count int) (quoted []string) {
	for i := range count {
		n, err := jobrecord.Read("", entries, i)
		testenv.Must(t, err)
		quoted = append(quoted, fmt.Sprintf("%q", n.Encode()))
	}
	return quoted
}

// agreeOnRecords compares the entries and envelopes of some keys.
func agreeOnRecords(ctx context.Context, m mirror, keys ...string) {
	m.t.Helper()
	agree(m, fmt.Sprint("records ", keys), func(b recordstore.Backend) ([]string, error) {
		loaded, err := b.Load(ctx, keys)
		return append(bytesOf(m.t, loaded.Entries, len(loaded.Envelopes)), loaded.Envelopes...), err
	})
}

func (m mirror) Due(ctx context.Context, now time.Time, limit int) ([]string, error) {
	return agree(m, "due ids", func(b recordstore.Backend) ([]string, error) { return sorted(b.Due(ctx, now, limit)) }), nil
}

func (m mirror) ForgetStale(ctx context.Context, process string, before time.Time) error {
	testenv.Must(m.t, m.Backend.ForgetStale(ctx, process, before))
	return m.second.ForgetStale(ctx, process, before)
}

func (m mirror) EraseErrors(ctx context.Context, ids recordstore.IDSet) error {
	testenv.Must(m.t, m.Backend.EraseErrors(ctx, ids))
	return m.second.EraseErrors(ctx, ids)
}

// agree returns what both stores answer.
func agree[T any](m mirror, name string, ask func(recordstore.Backend) (T, error)) T {
	m.t.Helper()
	want, err := ask(m.Backend)
	testenv.Must(m.t, err)
	got, err := ask(m.second)
	testenv.Must(m.t, err)
	equal(m.t, name, fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	return want
}

func sorted(names []string, err error) ([]string, error) { return distinct(names), err }

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func testAnswersAsTheMemoryStoreDoes(t *testing.T, db database) {
	seeds := 1
	if testenv.IsFull() {
		seeds = 5
	}
	for seed := range uint64(seeds) {
		m := mirror{Backend: tracking.NewMemoryStore(), second: tracking.NewPostgresStore(db.emptied(t)), t: t}
		_, wantFrom, _ := m.Events(t.Context(), "")
		_, gotFrom, _ := m.second.Events(t.Context(), "")
		f, random := withoutLoops(t, entryStore{m}, tracking.Options{}), rand.New(rand.NewPCG(seed, 1))
		latest := map[string]*core.Job{}
		for range 300 {
			changeAtRandom(f, random, latest)
			askAtRandom(m, random)
		}
		equal(t, "events", eventsAfter(t, m.second, gotFrom), eventsAfter(t, m.Backend, wantFrom))
	}
}

// changeAtRandom keeps the latest publish of each id and process in latest.
func changeAtRandom(f *fixture, r *rand.Rand, latest map[string]*core.Job) {
	id, process := strconv.Itoa(r.IntN(5)), pick(r, "p", "q", "r")
	job := latest[id+process]
	if job == nil || r.IntN(4) == 0 {
		job = f.order(id, strconv.Itoa(r.IntN(100)))
		job.Type, latest[id+process] = pick(r, "a", "b"), job
		f.Published(f.ctx, process, core.Outgoing{Job: job, Delay: pick(r, 0, time.Hour)})
		testenv.Must(f.t, f.Flush(f.ctx))
		return
	}
	refs, _ := f.selected(tracking.Selection{IDs: []string{id}, Process: process})
	switch r.IntN(10) {
	case 0, 1:
		testenv.Must(f.t, errorOf(f.CancelAll(f.ctx, refs)))
	case 2:
		testenv.Must(f.t, errorOf(f.RemoveAll(f.ctx, refs)))
	case 3:
		testenv.Must(f.t, f.Moved(f.ctx, process, "q", []string{id}))
	case 4:
		clear(f.scans)
		f.maintainAfter(pick(r, time.Minute, 2*time.Hour, 2*day, 100*day))
	case 5:
		testenv.Must(f.t, f.store.ForgetStale(f.ctx, process, time.Now().Add(time.Minute)))
	default:
		u := f.runUpdate(process, job, pick(r, "", core.OutcomeSuccess, core.OutcomeRequeued, core.OutcomeDead, core.OutcomeDiscarded))
		u.Attempt.FinishedAt = u.At.Add(time.Second)
		u.Logs = slices.Repeat([]jobrecord.LogLine{{Time: time.UnixMicro(r.Int64N(1e15)).UTC(), Attempt: 1, Text: id}}, r.IntN(3))
		f.send(u)
	}
}

func askAtRandom(m mirror, r *rand.Rand) {
	ctx, id := m.t.Context(), strconv.Itoa(r.IntN(5))
	q := tracking.Query{Process: pick(r, "", "", "p", "q"), Type: pick(r, "", "", "a"), State: pick(r, "", "", tracking.StateInactive, tracking.StateDiscarded)}
	selected := recordstore.Range{Filter: filterOf(&q), Ascending: r.IntN(2) == 0, From: r.Int64N(30), Offset: r.IntN(2), Limit: 1 + r.IntN(8)}
	if !selected.Ascending && r.IntN(2) == 0 {
		selected.From = recordstore.MaxSeq
	}
	listed := agree(m, fmt.Sprintf("%+v", selected), func(b recordstore.Backend) ([]recordstore.Listed, error) { return b.Scan(ctx, selected) })
	now := time.Now().Add(time.Minute)
	switch r.IntN(4) {
	case 0:
		agree(m, "counts", func(b recordstore.Backend) (map[string]int64, error) { return b.Counts(ctx, filterOf(&q)) })
		agree(m, "work time", func(b recordstore.Backend) (time.Duration, error) { return b.WorkTime(ctx) })
	case 1:
		agree(m, "types", func(b recordstore.Backend) ([]string, error) { return sorted(b.Types(ctx)) })
		agree(m, "processes", func(b recordstore.Backend) ([]string, error) { return sorted(b.Processes(ctx)) })
	case 2:
		agree(m, "markers", func(b recordstore.Backend) ([]string, error) { return b.Markers(ctx, []string{id, "unknown", "0", id}) })
		agree(m, "stale messages", func(b recordstore.Backend) ([]int64, error) {
			due, delayed, err := b.CountStale(ctx, "q", now)
			return []int64{due, delayed}, err
		})
	default:
		keys := append(keysOf(listed), "unknown")
		agreeOnRecords(ctx, m, keys...)
		agree(m, "log", func(b recordstore.Backend) ([]jobrecord.LogLine, error) { return b.Logs(ctx, keys[0]) })
	}
}

// eventsAfter leaves out the ids, which each store chooses.
func eventsAfter(t *testing.T, b recordstore.Backend, position string) (all []jobrecord.Event) {
	for {
		events, next, err := b.Events(t.Context(), position)
		testenv.Must(t, err)
		for _, e := range events {
			e.ID, e.Time = "", time.UnixMicro(e.Time.UnixMicro())
			all = append(all, e)
		}
		if next == position {
			return all
		}
		position = next
	}
}
