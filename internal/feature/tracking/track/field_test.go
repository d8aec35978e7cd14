package track

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

var orderIndex = []string{"payload.orderId", "meta.tenant"}

// scanCounter counts the scans of a tracker.
type scanCounter struct {
	recordstore.Backend
	scans atomic.Int64
}

func (c *scanCounter) Scan(ctx context.Context, r recordstore.Range) ([]recordstore.Listed, error) {
	c.scans.Add(1)
	return c.Backend.Scan(ctx, r)
}

// indexed is a tracker with orderIndex. Its loops are stopped, so a test decides when it maintains.
type indexed struct {
	*fixture
	counter *scanCounter
}

func newIndexed(t *testing.T, store tracking.Store) indexed {
	counter := &scanCounter{Backend: store}
	return indexed{withoutLoops(t, entryStore{counter}, tracking.Options{Index: orderIndex, MaxValueSize: 16 << 10}), counter}
}

// withIndex returns a second tracker on the store of f, which plays a host without the index.
func (f *fixture) withIndex() indexed { return newIndexed(f.t, f.store) }

func (x indexed) finishBuild() {
	x.t.Helper()
	if x.store.Database() != nil {
		return
	}
	for _, field := range x.indexer.fields {
		testenv.Must(x.t, x.indexer.build(x.ctx, field, time.Now().Add(time.Hour)))
	}
}

// maintain also prunes.
func (x indexed) maintain() {
	if x.store.Database() == nil {
		x.indexer.pruneAt = time.Time{}
		x.indexer.maintain(x.ctx)
	}
}

func (f *fixture) needsOwnIndexes() {
	if f.store.FieldIndexes() == nil {
		f.t.Skip("the database maintains its indexes")
	}
}

// matches follows the cursors of a query.
func (f *fixture) matches(q tracking.Query) (all []string) {
	f.t.Helper()
	for {
		ids, next := f.ids(q)
		all, q.Cursor = append(all, ids...), next
		if next == "" {
			return all
		}
	}
}

// wantLookup checks a result, and whether it came without a scan.
func (x indexed) wantLookup(where string, usesIndex bool, want ...string) {
	x.t.Helper()
	before := x.counter.scans.Load()
	equal(x.t, where, x.matches(tracking.Query{Where: where, Ascending: true}), want)
	equal(x.t, where+" uses the index", x.counter.scans.Load() == before, usesIndex || x.store.Database() != nil)
}

func (f *fixture) order(id, orderID string, meta ...any) *core.Job {
	job := f.newPublish(id, meta...)
	job.Payload = []byte(`{"orderId": ` + orderID + `}`)
	return job
}

func testWhereComparesValues(t *testing.T, f *fixture) {
	x := f.withIndex()
	x.finishBuild()
	x.enqueue("p", x.order("number", "4711", "tenant", "acme"))
	x.enqueue("q", x.order("string", `"4711"`, "tenant", "acme-eu"))
	x.enqueue("p", x.order("longer", "47110", "tenant", "acme"))
	x.enqueue("p", x.order("same key", `"4711.0"`))
	for where, want := range map[string][]string{
		"payload.orderId=4711": {"number", "string"}, "meta.tenant=acme": {"number", "longer"},
		"meta.tenant=acme payload.orderId=4711": {"number"}, "payload.orderId=1": nil,
	} {
		x.wantLookup(where, true, want...)
		equal(t, "scan for "+where, f.matches(tracking.Query{Where: where, Ascending: true}), want)
		refs, _ := x.selected(tracking.Selection{Where: where})
		equal(t, "selection by "+where, len(refs), len(want))
	}
	x.wantLookup("payload.other=1", false)
	equal(t, "in one process", x.matches(tracking.Query{Where: "payload.orderId=4711", Process: "q"}), []string{"string"})
	equal(t, "with an id as text", x.matches(tracking.Query{Where: "payload.orderId=4711", Text: "longer"}), nil)
	refs, skipped := x.selected(tracking.Selection{Where: "payload.orderId=4711", IDs: []string{"number", "longer"}})
	equal(t, "selected and skipped ids", []int{len(refs), skipped}, []int{1, 1})
	wantError(t, errorOf(x.List(x.ctx, tracking.Query{Where: "orderId=1"})), tracking.ErrInvalid)
	wantError(t, errorOf(QueryOf(tracking.Selection{Where: " ", All: true})), tracking.ErrInvalid)
}

func testIndexIsUsedOnlyWhenBuilt(t *testing.T, f *fixture) {
	f.needsOwnIndexes()
	var want []string
	for i := range 600 {
		f.Published(f.ctx, "p", core.Outgoing{Job: f.order(strconv.Itoa(i), strconv.Itoa(i%2))})
		if i%2 == 1 {
			want = append(want, strconv.Itoa(i))
		}
	}
	testenv.Must(t, f.Flush(f.ctx))
	x := f.withIndex()
	x.wantLookup("payload.orderId=1", false, want...)
	testenv.Must(t, x.indexer.build(x.ctx, x.indexer.fields[1], time.Time{})) // one batch
	x.wantLookup("payload.orderId=1", false, want...)
	x.finishBuild()
	x.wantLookup("payload.orderId=1", true, want...)
	slices.Reverse(want)
	equal(t, "newest first", x.matches(tracking.Query{Where: "payload.orderId=1", Limit: 7}), want)
}

func testIndexFindsWhatOtherHostsWrite(t *testing.T, f *fixture) {
	x := f.withIndex()
	x.finishBuild()
	x.enqueue("p", x.order("reused", "1"))
	f.enqueue("p", f.order("reused", "2"))
	x.enqueue("p", x.order("own", "2"))
	f.enqueue("q", f.order("own", "3")) // a second record of the id
	f.ran("p", newJob("foreign", "t", `{"orderId":2}`), core.OutcomeSuccess)
	x.wantLookup("payload.orderId=1", true)
	x.wantLookup("payload.orderId=2", true, "reused", "own", "foreign")
	x.wantLookup("payload.orderId=3", true, "own")
}

func testWhereCountsJobsThatItCannotCompare(t *testing.T, f *fixture) {
	x, large := f.withIndex(), strings.Repeat("x", 20<<10)
	x.enqueue("p", x.order("large payload", `"`+large+`"`, "tenant", "acme"))
	x.finishBuild()
	x.enqueue("p", x.order("large meta", "1", "tenant", "acme", "note", large))
	x.enqueue("p", x.order("small", "1", "tenant", "acme"))
	for where, want := range map[string][]int{"payload.orderId=1": {1, 2}, "meta.tenant=acme": {2, 1}, "payload.orderId=1 meta.tenant=b": {0, 1}} {
		for _, reader := range []*fixture{f, x.fixture} {
			page, err := reader.List(f.ctx, tracking.Query{Where: where})
			testenv.Must(t, err)
			equal(t, "listed and unchecked by "+where, []int{len(page.Jobs), page.Unchecked}, want)
			refs, skipped := reader.selected(tracking.Selection{Where: where})
			equal(t, "selected and skipped by "+where, []int{len(refs), skipped}, want)
		}
	}
}

func testIndexAgreesWithAScan(t *testing.T, f *fixture) {
	x, random := f.withIndex(), rand.New(rand.NewPCG(3, 7))
	for range 400 {
		host := []*fixture{f, x.fixture}[random.IntN(2)]
		id, process, value := strconv.Itoa(random.IntN(12)), strconv.Itoa(random.IntN(2)), strconv.Itoa(random.IntN(3))
		switch random.IntN(10) {
		case 0:
			testenv.Must(t, host.Purged(f.ctx, []*core.Job{host.enqueue(process, host.order(id, value))}))
		case 1:
			testenv.Must(t, host.Moved(f.ctx, process, "1", []string{id}))
		case 2:
			x.maintain()
		case 3:
			host.enqueue(process, host.newPublish(id))
		case 4:
			host.ran(process, host.order(id, value), core.OutcomeSuccess)
		default:
			host.enqueue(process, host.order(id, value))
		}
		if random.IntN(4) == 0 {
			q := tracking.Query{Where: "payload.orderId=" + value, Process: process, Limit: 2}
			equal(t, "jobs from the index", x.matches(q), f.matches(q))
		}
	}
}

func testIndexEntriesGoWithTheirRecords(t *testing.T, f *fixture) {
	f.needsOwnIndexes()
	x := f.withIndex()
	x.finishBuild()
	x.enqueue("p", x.order("stays", "1"))
	x.enqueue("p", x.order("removed", "1"))
	purged := x.enqueue("p", x.order("purged", "1"))
	x.ran("p", x.order("expired", "1"), core.OutcomeSuccess)
	testenv.Must(t, x.Remove(x.ctx, "removed"))
	testenv.Must(t, x.Purged(x.ctx, []*core.Job{purged}))
	testenv.Must(t, x.Moved(x.ctx, "p", "q", []string{"stays"}))
	x.maintainAfter(2 * x.options.Retention)
	entries := func() []string {
		found, err := x.store.FieldIndexes().Find(x.ctx, "payload.orderId", termOf("1e0"), recordstore.Range{Ascending: true, Limit: 10})
		testenv.Must(t, err)
		return keysOf(found)
	}
	equal(t, "entries", entries(), []string{"stays"})
	equal(t, "jobs after the move", x.matches(tracking.Query{Where: "payload.orderId=1", Process: "q"}), []string{"stays"})

	x.enqueue("p", x.order("orphan", "1"))
	testenv.Must(t, f.Remove(f.ctx, "orphan"))
	for tries := 0; len(entries()) > 1 && tries < 100; tries++ { // samples are random
		testenv.Must(t, x.indexer.prune(x.ctx, x.indexer.fields[1], time.Time{}))
	}
	equal(t, "entries after another host's deletion", entries(), []string{"stays"})
}

func testBuildKeepsANewerTerm(t *testing.T, f *fixture) {
	f.needsOwnIndexes()
	x := f.withIndex()
	x.finishBuild()
	x.enqueue("p", x.order("j", "1"))
	old, err := x.store.loadKey(x.ctx, "j")
	testenv.Must(t, err)
	x.enqueue("p", x.order("j", "2"))
	late := recordstore.Posting{Listed: recordstore.Listed{Key: "j", Seq: old.Seq}, Envelope: old.Envelope, Term: termOf("1e0")}
	testenv.Must(t, x.store.FieldIndexes().SetTerms(x.ctx, "payload.orderId", []recordstore.Posting{late}))
	x.wantLookup("payload.orderId=2", true, "j")
}

func TestRedisScansWhileTheIndexHasLostTrack(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	f := newFixture(t, redisstore.New(client, ""), tracking.Options{})
	x := f.withIndex()
	x.finishBuild()
	x.enqueue("p", x.order("a", "1"))
	x.enqueue("p", x.order("other", "2"))
	testenv.Must(t, client.XTrimMaxLen(f.ctx, "{tracking}:events", 1).Err())
	x.wantLookup("payload.orderId=1", true, "a") // its own writes need no events

	f.enqueue("p", f.order("b", "1"))
	x.enqueue("p", x.order("c", "1"))
	testenv.Must(t, client.XTrimMaxLen(f.ctx, "{tracking}:events", 1).Err())
	x.wantLookup("payload.orderId=1", false, "a", "b", "c")
	x.finishBuild()
	x.wantLookup("payload.orderId=1", true, "a", "b", "c")
	equal(t, "warnings", x.logged("tracking.index_rebuilding"), 1)

	const key = "{tracking}:field:1:payload.orderId"
	equal(t, "the index expires", client.PTTL(f.ctx, key).Val() > 0, true)
	testenv.Must(t, client.Del(f.ctx, key).Err())
	x.enqueue("p", x.order("d", "1"))
	x.wantLookup("payload.orderId=1", false, "a", "b", "c", "d")
	x.finishBuild()
	x.maintainAfter(2 * jobrecord.InactiveRetention)
	equal(t, "keys", client.Keys(f.ctx, "*").Val(), []string{"{tracking}:counters"})
}

func TestRedisKeepsWritesThatAreMissedDuringACatchUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t, redisstore.New(connect(t, testredis.Start(t).URL()), ""), tracking.Options{})
	x := f.withIndex()
	x.finishBuild()
	f.enqueue("p", f.order("before", "2"))
	seen, err := x.store.FieldIndexes().Coverage(x.ctx, "payload.orderId")
	testenv.Must(t, err)
	f.enqueue("p", f.order("during", "1"))
	x.enqueue("p", x.order("own", "1"))
	testenv.Must(t, x.store.FieldIndexes().ClearMissed(x.ctx, "payload.orderId", seen))
	x.wantLookup("payload.orderId=1", true, "during", "own")
}

func TestIndexIsBuiltInTheBackground(t *testing.T) {
	withRig(t, tracking.Options{Index: orderIndex}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.order("j", "1"))
		time.Sleep(2 * indexInterval)
		r.backend.fail("Scan")
		equal(t, "jobs", r.matches(tracking.Query{Where: "payload.orderId=1"}), []string{"j"})
	})
}

func TestUnusableIndexIsRefused(t *testing.T) {
	for want, options := range map[string]tracking.Options{
		"not a field": {Index: []string{"orderId"}}, "more than 8": {Index: make([]string, 9)}, "cannot be indexed": {Index: []string{"meta.trackingRev"}},
		"payloads are not stored": {Index: orderIndex, OmitPayloads: true},
	} {
		if err := options.CheckIndex(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTermsKeepTheirStoredValues(t *testing.T) {
	equal(t, "term", termOf("4711e0"), 1555786168816641)
}

// BenchmarkWhere finds one of a million orders in Redis, and reports what it cost to write them.
// Run it with -benchtime=3x.
func BenchmarkWhere(b *testing.B) {
	const records = 1_000_000
	for _, index := range [][]string{nil, {"payload.orderId"}} {
		b.Run(fmt.Sprint("fields=", len(index)), func(b *testing.B) {
			ctx, client := b.Context(), connect(b, testredis.Start(b).URL())
			tracker := fixtureOf(New(redisstore.New(client, ""), tracking.Options{Index: index}, nil))
			defer func() { testenv.Must(b, tracker.Drain(ctx)) }()
			if tracker.indexer != nil {
				testenv.Must(b, tracker.indexer.build(ctx, tracker.indexer.fields[0], time.Now().Add(time.Hour)))
			}
			serverInfo := func(section, name string) float64 {
				value, err := strconv.ParseFloat(client.(*redis.Client).InfoMap(ctx, section).Val()[section][name], 64)
				testenv.Must(b, err)
				return value
			}
			began := time.Now()
			for i := range records {
				job := newJob(jobid.New(), "order.paid", fmt.Sprintf(`{"orderId":%d,"customer":"c-%d","total":19.5}`, i, i%1000))
				jobrecord.SetRevision(job, tracker.uniqueNow().UnixMicro())
				tracker.Published(ctx, "orders", core.Outgoing{Job: job})
				if i%1000 == 999 {
					testenv.Must(b, tracker.Flush(ctx))
				}
			}
			writing, cpu, memory := time.Since(began), serverInfo("CPU", "used_cpu_user")+serverInfo("CPU", "used_cpu_sys"), serverInfo("Memory", "used_memory")
			for b.Loop() {
				found := 0
				testenv.Must(b, tracker.Select(ctx, tracking.Selection{Where: "payload.orderId=4711"}, tracking.States(), func(refs []Ref) error {
					found += len(refs)
					return nil
				}, nil))
				equal(b, "orders", found, 1)
			}
			b.ReportMetric(float64(writing.Microseconds())/records, "µs/write")
			b.ReportMetric(cpu*1e6/records, "redis-µs/write")
			b.ReportMetric(memory/records, "B/record")
		})
	}
}
