package track

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/memstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// commitBatch is the most entries that the Redis store writes in one script.
const commitBatch = 128

// testStore is the suite that every store passes. open returns an empty store.
func testStore(t *testing.T, open func(*testing.T) tracking.Store) {
	for name, test := range map[string]func(*testing.T, *fixture){
		"ShuffledAndRepeatedUpdates":         testShuffledUpdates,
		"RecordsOfOneID":                     testRecordsOfOneID,
		"NumbersFollowTheWrites":             testNumbersFollowTheWrites,
		"RangesAndCounts":                    testRangesAndCounts,
		"Search":                             testSearch,
		"ListByTypePattern":                  testListByTypePattern,
		"ListByTimeOfTheLatestChange":        testListByTimeOfTheLatestChange,
		"WhereComparesValues":                testWhereComparesValues,
		"IndexIsUsedOnlyWhenBuilt":           testIndexIsUsedOnlyWhenBuilt,
		"IndexFindsWhatOtherHostsWrite":      testIndexFindsWhatOtherHostsWrite,
		"WhereCountsJobsThatItCannotCompare": testWhereCountsJobsThatItCannotCompare,
		"IndexAgreesWithAScan":               testIndexAgreesWithAScan,
		"IndexEntriesGoWithTheirRecords":     testIndexEntriesGoWithTheirRecords,
		"BuildKeepsANewerTerm":               testBuildKeepsANewerTerm,
		"EventsResume":                       testEventsResume,
		"ConcurrentWriters":                  testConcurrentWriters,
		"LogIsBounded":                       testLogIsBounded,
		"WaitingRecordsExpire":               testWaitingRecordsExpire,
		"LargeBatchKeepsItsOrder":            testLargeBatchKeepsItsOrder,
		"LeaseExpiry":                        testLeaseExpiry,
		"RetentionAndMarkers":                testRetentionAndMarkers,
		"OftenReplacedJobCountsOnce":         testOftenReplacedJobCountsOnce,
		"StaleMessagesAreCounted":            testStaleMessagesAreCounted,
		"StaleMessagesAreForgotten":          testStaleMessagesAreForgotten,
		"SelectVisitsEachJobOnce":            testSelectVisitsEachJobOnce,
		"SelectByIDAndCause":                 testSelectByIDAndCause,
		"RefusedPublishLeavesNoRecord":       testRefusedPublishLeavesNoRecord,
		"UpdateAfterARefusalInTheSameWrite":  testUpdateAfterARefusalInTheSameWrite,
		"ChangesRefuseOutdatedRefs":          testChangesRefuseOutdatedRefs,
	} {
		t.Run(name, func(t *testing.T) {
			test(t, newFixture(t, open(t), tracking.Options{StateRetention: map[tracking.State]time.Duration{tracking.StateDead: 72 * time.Hour}}))
		})
	}
}

func TestMemoryStore(t *testing.T) {
	t.Parallel()
	testStore(t, func(*testing.T) tracking.Store { return tracking.NewMemoryStore() })
}

func TestMemoryStoreEvictsFinishedJobsFirst(t *testing.T) {
	t.Parallel()
	store := memstore.New(20_000)
	f := newFixture(t, store, tracking.Options{})
	f.record("waiting", 0)
	for i := range 200 {
		f.send(f.runOf(strconv.Itoa(i), 1, core.OutcomeSuccess))
	}
	equal(t, "state", f.get("waiting").State, tracking.StateInactive)
	equal(t, "state", f.get("199").State, tracking.StateComplete)
	_, err := f.Get(f.ctx, "100")
	wantError(t, err, tracking.ErrNotFound)
}

func (f *fixture) record(id string, delay time.Duration) {
	f.Published(f.ctx, "p", core.Outgoing{Job: newJob(id, "t", "{}"), Delay: delay})
	testenv.Must(f.t, f.Flush(f.ctx))
}

// runOf returns the start and end updates of a one-second attempt, which logs its number.
func (f *fixture) runOf(id string, attempt int, outcome core.Outcome) (start, end *update) {
	job, now := newJob(id, "t", "{}"), f.uniqueNow()
	job.Attempt = attempt
	start = &update{Update: jobrecord.Update{Subject: f.subjectOf(f.siteOf("p"), job), At: now, Ran: true, Attempt: jobrecord.Attempt{Number: attempt, StartedAt: now, Version: 1}}}
	end = new(*start)
	end.Attempt.Outcome, end.Attempt.FinishedAt, end.Attempt.Version = outcome, now.Add(time.Second), 2
	end.RunAt, end.Logs = now.Add(time.Hour), []jobrecord.LogLine{newLogLine(attempt, strconv.Itoa(attempt))}
	return start, end
}

func (f *fixture) send(updates ...*update) { testenv.Must(f.t, f.buffer.write(f.ctx, updates)) }

// maintainAfter runs maintenance as if d had passed.
func (f *fixture) maintainAfter(d time.Duration) {
	f.maintainAt(time.Now().Add(d))
}

func testWaitingRecordsExpire(t *testing.T, f *fixture) {
	f.record("delayed", 10*day)
	f.record("ready", 0)
	for _, step := range []struct {
		after time.Duration
		left  []string
	}{
		{10*day + time.Hour, []string{"delayed", "ready"}},
		{29 * day, []string{"delayed", "ready"}},
		{31 * day, []string{"delayed"}},
		{41 * day, nil},
	} {
		f.maintainAfter(step.after)
		left, _ := f.ids(tracking.Query{Ascending: true})
		equal(t, fmt.Sprint("records after ", step.after), left, step.left)
	}
}

func testLargeBatchKeepsItsOrder(t *testing.T, f *fixture) {
	ids := make([]string, 3*commitBatch+1)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
		f.Published(f.ctx, "p", core.Outgoing{Job: newJob(ids[i], "t", "["+ids[i]+"]")})
	}
	listed, _ := f.ids(tracking.Query{Ascending: true, Limit: len(ids)})
	equal(t, "ids", listed, ids)
	for _, id := range ids {
		equal(t, "payload", string(f.get(id).Payload), "["+id+"]")
	}
}

func testShuffledUpdates(t *testing.T, f *fixture) {
	const jobs = 20
	random := rand.New(rand.NewPCG(1, 2))
	states := []tracking.State{tracking.StateInactive, tracking.StateActive, tracking.StateFailed, tracking.StateActive, tracking.StateComplete}
	for i := range jobs {
		id := strconv.Itoa(i)
		start1, end1 := f.runOf(id, 1, core.OutcomeRequeued)
		start2, end2 := f.runOf(id, 2, core.OutcomeSuccess)
		updates := []*update{{Update: jobrecord.Update{Subject: start1.Subject, At: start1.At}}, start1, end1, start2, end2}
		newest := 0
		for _, n := range random.Perm(2 * len(updates)) {
			f.send(updates[n/2])
			newest = max(newest, n/2)
			equal(t, "state", f.get(id).State, states[newest])
		}
		equal(t, "outcomes", outcomes(f.get(id)), []core.Outcome{core.OutcomeRequeued, core.OutcomeSuccess})
		equal(t, "log lines", len(f.logTexts(id)), 2)
	}
	worked, err := f.WorkTime(f.ctx)
	testenv.Must(t, err)
	equal(t, "work time", worked, jobs*2*time.Second)
}

func testRecordsOfOneID(t *testing.T, f *fixture) {
	f.ran("a", f.newPublish("j"), core.OutcomeSuccess)
	waiting := f.enqueue("b", newJob("j", "other", `["b"]`))
	testenv.Must(t, f.In("b").AddLog(f.ctx, "j", "line"))
	equal(t, "payloads", []string{string(f.In("a").get("j").Payload), string(f.In("b").get("j").Payload)}, []string{"{}", `["b"]`})
	equal(t, "logs", [][]string{f.In("a").logTexts("j"), f.In("b").logTexts("j")}, [][]string{nil, {"line"}})
	wantError(t, errorOf(f.Resolve(f.ctx, "j")), tracking.ErrAmbiguous)

	f.maintainAfter(2 * day)
	page, err := f.List(f.ctx, tracking.Query{})
	testenv.Must(t, err)
	equal(t, "jobs after the first has expired", []any{len(page.Jobs), page.Jobs[0].Process}, []any{1, "b"})
	types, err := f.Types(f.ctx)
	testenv.Must(t, err)
	equal(t, "types", types, []string{"other"})
	n, err := f.store.read(f.ctx, "j")
	testenv.Must(t, err)
	equal(t, "state of the first record", n.Records[0].State, "")

	f.ran("b", waiting, core.OutcomeSuccess)
	f.maintainAfter(4 * day)
	f.wantGone("j")
}

// One write numbers several records of one entry, across the point where a number needs a second byte.
func testNumbersFollowTheWrites(t *testing.T, f *fixture) {
	const ids = 40
	var want []string
	f.record("0", 0) // so the guess that all ids are new is wrong
	for i := range ids {
		for _, process := range []string{"a", "b", "c"} {
			f.Published(f.ctx, process, core.Outgoing{Job: f.newPublish(strconv.Itoa(i))})
			want = append(want, fmt.Sprint(len(want)+2, " ", i, " ", process))
		}
	}
	page, err := f.List(f.ctx, tracking.Query{Ascending: true, Limit: MaxPageSize, Offset: 1})
	testenv.Must(t, err)
	var got []string
	for _, job := range page.Jobs {
		got = append(got, fmt.Sprint(job.Seq, " ", job.ID, " ", job.Process))
		numbered, err := f.GetBySeq(f.ctx, job.Seq)
		testenv.Must(t, err)
		equal(t, "the job with that number", []string{numbered.ID, numbered.Process}, []string{job.ID, job.Process})
	}
	if f.store.Database() != nil { // It numbers the first records of all ids first, and a conflict uses up a number.
		got = withoutNumbers(got)
		want = withoutNumbers(want)
	}
	equal(t, "jobs", got, want)
}

// withoutNumbers keeps the order of the lines of each process.
func withoutNumbers(lines []string) (rest []string) {
	for _, line := range lines {
		_, idAndProcess, _ := strings.Cut(line, " ")
		if !strings.HasPrefix(idAndProcess, "0 ") { // The known id is written after the others.
			rest = append(rest, idAndProcess)
		}
	}
	slices.SortStableFunc(rest, func(a, b string) int { return int(a[len(a)-1]) - int(b[len(b)-1]) })
	return rest
}

func testRangesAndCounts(t *testing.T, f *fixture) {
	processes, types := []string{"a:b", "a"}, []string{"b:c", "c", "video {x} é"}
	var all []tracking.Job
	for i := range 60 {
		job := tracking.Job{ID: fmt.Sprint("j", i), Process: processes[i%2], Type: types[i%3], State: tracking.StateInactive}
		f.Published(f.ctx, job.Process, core.Outgoing{Job: newJob(job.ID, job.Type, "{}")})
		if i%5 == 0 {
			testenv.Must(t, f.Cancel(f.ctx, job.ID))
			job.State = tracking.StateDiscarded
		}
		all = append(all, job)
	}
	for _, q := range []tracking.Query{
		{}, {Ascending: true}, {Process: "a"}, {Type: types[2], Ascending: true},
		{State: tracking.StateDiscarded}, {Process: "a:b", Type: "c", State: tracking.StateInactive},
	} {
		var want, got []string
		for _, job := range all {
			if matchesQuery(&q, &job) {
				want = append(want, job.ID)
			}
		}
		if !q.Ascending {
			slices.Reverse(want)
		}
		for q.Limit = 6; got == nil || q.Cursor != ""; {
			byOffset := q
			byOffset.Cursor, byOffset.Offset = "", len(got)
			same, _ := f.ids(byOffset)
			page, next := f.ids(q)
			equal(t, "page by offset", same, page)
			equal(t, "page size", len(page), max(min(6, len(want)-len(got)), 1))
			got, q.Cursor = append(got, page...), next
		}
		equal(t, fmt.Sprintf("%+v", q), got, want)
	}
	beyond, _ := f.ids(tracking.Query{Offset: 61})
	equal(t, "page beyond the end", beyond, nil)
	counts, err := f.Counts(f.ctx, "", "c")
	testenv.Must(t, err)
	equal(t, "counts", [3]int64{counts[tracking.StateInactive], counts[tracking.StateDiscarded], counts[tracking.StateActive]}, [3]int64{16, 4, 0})
	listed, err := f.Types(f.ctx)
	testenv.Must(t, err)
	equal(t, "types", listed, types)
	job, err := f.GetBySeq(f.ctx, f.get("j7").Seq)
	testenv.Must(t, err)
	equal(t, "job by number", job.ID, "j7")
	_, err = f.GetBySeq(f.ctx, 0)
	wantError(t, err, tracking.ErrNotFound)
}

func testSearch(t *testing.T, f *fixture) {
	urgent := newJob("o-10", "mail.send", `{"to":"Zo\u00eb"}`)
	testenv.Must(t, urgent.Meta.Set("priority", "high"))
	testenv.Must(t, urgent.Meta.Set("tenantId", "acme"))
	f.record("o-1", 0)
	f.Published(f.ctx, "p", core.Outgoing{Job: urgent})
	for _, q := range []tracking.Query{{Text: "ZOË"}, {Text: "mail."}, {Text: "acme"}, {Priority: new(core.PriorityHigh)}} {
		ids, _ := f.ids(q)
		equal(t, "search for "+q.Text, ids, []string{"o-10"})
	}
	first, next := f.ids(tracking.Query{Text: "o-1", Limit: 1})
	rest, _ := f.ids(tracking.Query{Text: "o-1", Cursor: next})
	equal(t, "search by id", append(first, rest...), []string{"o-1", "o-10"})
	for _, q := range []tracking.Query{{State: "done"}, {Limit: -1}, {Limit: 1001}, {Cursor: "x"}, {Offset: -1}, {Offset: 1, Text: "x"}} {
		_, err := f.List(f.ctx, q)
		wantError(t, err, tracking.ErrInvalid)
	}
}

func testEventsResume(t *testing.T, f *fixture) {
	f.record("earlier", 0)
	ofJob, ofProcess := f.subscribe(tracking.EventFilter{JobID: "j"}), f.subscribe(tracking.EventFilter{Process: "other"})
	f.record("j", time.Hour)
	f.Published(f.ctx, "other", core.Outgoing{Job: newJob("k", "t", "{}")})
	f.maintainAfter(2 * time.Hour)
	f.maintainAfter(2 * time.Hour) // a second host must not promote it again
	f.send(f.runOf("j", 1, core.OutcomeDead))
	testenv.Must(t, f.Remove(f.ctx, "j"))
	start := f.expect(ofJob, tracking.EventEnqueue, tracking.EventPromotion, tracking.EventStart)
	f.expect(f.subscribe(tracking.EventFilter{JobID: "j", After: start.ID}), tracking.EventLog, tracking.EventFailed, tracking.EventRemove)
	equal(t, "job", f.expect(ofProcess, tracking.EventEnqueue).JobID, "k")
	trimmed := "1" + start.ID[10:]
	f.expect(f.subscribe(tracking.EventFilter{After: trimmed}), tracking.EventGap, tracking.EventEnqueue)
	_, err := f.Subscribe(f.ctx, tracking.EventFilter{After: "x"})
	wantError(t, err, tracking.ErrInvalid)
}

func testConcurrentWriters(t *testing.T, f *fixture) {
	ids := []string{"a", "b", "c"}
	for _, id := range ids {
		f.record(id, 0)
	}
	var writers sync.WaitGroup
	for range 20 {
		writers.Go(func() {
			if err := f.store.modify(f.ctx, ids, func(n *jobrecord.Entry) { n.Records[0].Attempt, n.Records[0].Changed = n.Records[0].Attempt+1, true }); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	for _, id := range ids {
		equal(t, "increments", f.get(id).Attempt, 20)
	}
}

func testLogIsBounded(t *testing.T, f *fixture) {
	start, end := f.runOf("j", 1, core.OutcomeSuccess)
	for i := range recordstore.MaxLogLines + 5 {
		start.Logs = append(start.Logs, newLogLine(1, fmt.Sprint("line ", i)))
	}
	f.send(start)
	f.send(end)
	equal(t, "lines", len(f.logTexts("j")), recordstore.MaxLogLines)
	equal(t, "first line", f.logTexts("j")[0], "line 6")
	testenv.Must(t, f.Remove(f.ctx, "j"))
	f.send(end) // a late update must not bring the job back
	lines, err := f.store.Logs(f.ctx, "j")
	testenv.Must(t, err)
	equal(t, "lines after removal", len(lines), 0)
	_, err = f.Get(f.ctx, "j")
	wantError(t, err, tracking.ErrNotFound)
}

func testLeaseExpiry(t *testing.T, f *fixture) {
	events := f.subscribe(tracking.EventFilter{})
	start, end := f.runOf("j", 1, core.OutcomeSuccess)
	f.send(start)
	f.maintainAfter(2 * jobrecord.ActiveLease)
	equal(t, "state", f.expect(events, tracking.EventEnqueue, tracking.EventStart, tracking.EventError).State, tracking.StateInactive)
	equal(t, "outcomes", outcomes(f.get("j")), []core.Outcome{jobrecord.OutcomeLost})
	f.send(end) // the worker was only cut off
	equal(t, "outcomes", outcomes(f.get("j")), []core.Outcome{core.OutcomeSuccess})
}

func testRetentionAndMarkers(t *testing.T, f *fixture) {
	f.send(f.runOf("complete", 1, core.OutcomeSuccess))
	f.send(f.runOf("dead", 1, core.OutcomeDead))
	f.record("waiting", 0)
	f.record("cancelled", 90*day)
	testenv.Must(t, f.Cancel(f.ctx, "cancelled"))
	for _, step := range []struct {
		after   time.Duration
		jobs    []string
		markers int
	}{
		{day / 2, []string{"cancelled", "waiting", "dead", "complete"}, 1},
		{2 * day, []string{"waiting", "dead"}, 1},
		{4 * day, []string{"waiting"}, 1},
		{100 * day, nil, 1},
		{121 * day, nil, 0},
	} {
		f.maintainAfter(step.after)
		ids, _ := f.ids(tracking.Query{})
		equal(t, "jobs after "+step.after.String(), ids, step.jobs)
		markers, err := f.store.markers(f.ctx, []string{"cancelled", "waiting"})
		testenv.Must(t, err)
		equal(t, "markers after "+step.after.String(), len(markers), step.markers)
	}
}

func TestEditReportsOnlyChangedEntries(t *testing.T) {
	t.Parallel()
	entry := jobrecord.Entry{Records: []*jobrecord.Edit{{}}}
	entry.Records[0].State = jobrecord.StateDead
	stored := string(entry.Encode())
	changes := recordstore.Edit([]string{"same", "changed"}, jobrecord.Encoded{stored, stored}, func(n *jobrecord.Entry) {
		n.Records[0].Changed = n.ID == "changed"
	})
	equal(t, "changes", []any{len(changes), changes[0].ID, changes[0].Position}, []any{1, "changed", 1})
}
