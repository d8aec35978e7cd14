package redis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// newLeveled returns a fixture with the keys of priority: levels.
func newLeveled(t *testing.T, serverArgs ...string) *fixture {
	w := newFixture(t, serverArgs...)
	w.keys = newKeys(binding(byLevel), Options{}.withDefaults())
	return w
}

func byLevel(b *core.Binding) { b.Priority = core.PriorityLevels }

// levelJob is an envelope with this meta.priority, as JSON.
func levelJob(id, priority string) string {
	return strings.Replace(job(id), `"meta":{}`, `"meta":{"priority":`+priority+`}`, 1)
}

// pushTo puts bodies into one list as any producer does.
func (w *fixture) pushTo(list string, bodies ...string) {
	w.Helper()
	for _, body := range bodies {
		if err := w.raw.LPush(w.Context(), list, body).Err(); err != nil {
			w.Fatal(err)
		}
	}
}

// byList returns the job ids in each ready list, next to run first.
func (w *fixture) byList() map[string][]string {
	w.Helper()
	out := map[string][]string{}
	for _, list := range w.keys.Lists {
		for _, body := range w.list(list) {
			short := strings.TrimPrefix(strings.TrimPrefix(list, w.keys.Ready), ":")
			out[short] = append(out[short], idOf(w, body))
		}
	}
	return out
}

func (w *fixture) wantLists(want map[string][]string) {
	w.Helper()
	if got := w.byList(); fmt.Sprint(got) != fmt.Sprint(want) {
		w.Fatalf("the lists hold %v, want %v", got, want)
	}
}

func idOf(w *fixture, body string) string {
	w.Helper()
	j, err := core.Decode([]byte(body))
	if err != nil {
		w.Fatal(err)
	}
	return j.ID
}

func idsOf(w *fixture, ds []*core.Delivery) []string {
	w.Helper()
	var out []string
	for _, d := range ds {
		out = append(out, idOf(w, string(d.Body)))
	}
	return out
}

func TestClaimInPriorityOrder(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	for i, list := range slices.Backward(w.keys.Lists) {
		for n := range 3 {
			w.pushTo(list, job(fmt.Sprintf("%d%d", i, n)))
		}
	}
	s, _ := w.open(quick, byLevel)
	var got []string
	for _, n := range []int{1, 4, 3, 7} {
		ds := w.receive(s, n)
		got = append(got, idsOf(w, ds)...)
		w.settleAll(s, core.VerdictDone, ds...)
	}
	if want := []string{"00", "01", "02", "10", "11", "12", "20", "21", "22", "30", "31", "32", "40", "41", "42"}; !slices.Equal(got, want) {
		t.Errorf("came as %v, want %v", got, want)
	}
	w.close(s)
	w.wantKeys()
}

func TestPromotionKeepsPriorities(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	members := map[string]string{ // id → meta.priority
		"a": `"critical"`, "b": `-15`, "c": `"-12.5"`, "d": `"high"`, "e": `-9`, "f": `"medium"`, "g": `-2.5`,
		"h": `"normal"`, "i": `5`, "j": `"urgent"`, "k": `null`, "l": `{}`, "m": `"low"`, "n": `5.1`, "o": `1e999`, "p": `"0x10"`, "q": `" 10"`,
	}
	ids := slices.Sorted(func(yield func(string) bool) {
		for id := range members {
			if !yield(id) {
				return
			}
		}
	})
	want := map[string][]string{}
	for i, id := range ids {
		body := levelJob(id, members[id])
		w.raw.ZAdd(t.Context(), w.keys.Delay, z(float64(i+1), body))
		list := strings.TrimPrefix(strings.TrimPrefix(w.keys.Lists[w.keys.ListForJob([]byte(body))-1], w.keys.Ready), ":")
		want[list] = append(want[list], id)
	}
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(99, job("x")), z(100, "priority of no JSON"))
	want[""] = append(want[""], "x")
	s, _ := w.open(quick, byLevel)
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.eventually("everything is promoted", func() bool { return w.delayed() == 0 })
	w.raw.LRem(t.Context(), w.keys.Ready, 0, "priority of no JSON")
	w.wantLists(want)
	if !slices.Equal(want["critical"], []string{"a", "b", "c"}) || !slices.Equal(want["low"], []string{"m", "n", "o"}) {
		t.Errorf("levels are read as %v", want)
	}
}

func TestRequeueKeepsPriorities(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	s, _ := w.open(quick, byLevel)
	take := func(list, body string) *core.Delivery {
		w.pushTo(w.keys.Ready+list, body)
		return w.receive(s, 1)[0]
	}
	next := func(d *core.Delivery) []byte {
		j, err := core.Decode(d.Body)
		if err != nil {
			t.Fatal(err)
		}
		j.Attempt++
		return j.Append(nil)
	}
	high := take(":high", levelJob("with", `"high"`))
	bare := take(":high", job("bare"))
	low := take(":low", levelJob("low", `10`))
	plain := take("", job("plain"))
	for _, err := range w.settle(s,
		core.Settlement{D: high, Verdict: core.VerdictRetry, Next: next(high)},
		core.Settlement{D: bare, Verdict: core.VerdictRetry, Next: next(bare), Delay: 20 * time.Millisecond},
		core.Settlement{D: low, Verdict: core.VerdictDefer, Next: next(low), Delay: time.Millisecond},
		core.Settlement{D: plain, Verdict: core.VerdictRetry, Next: next(plain)},
	) {
		if err != nil {
			t.Fatal(err)
		}
	}
	w.eventually("the delayed ones are ready", func() bool { return w.delayed() == 0 })
	w.wantLists(map[string][]string{"high": {"with", "bare"}, "": {"plain"}, "low": {"low"}})
	if body := w.list(w.keys.Ready + ":high")[0]; body != string(next(high)) {
		t.Errorf("the retry is\n%s\nwant\n%s", body, next(high))
	}
	if body := w.list(w.keys.Ready + ":high")[1]; !strings.Contains(body, `"meta":{"priority":"high"}`) {
		t.Errorf("a job without a priority does not keep that of its list: %s", body)
	}

	// A release puts each back in front of its own list, as it was.
	again := w.receive(s, 4)
	w.settleAll(s, core.VerdictRelease, again...)
	w.wantLists(map[string][]string{"high": {"with", "bare"}, "": {"plain"}, "low": {"low"}})

	// A replay of a dead letter goes there, too.
	dead := w.receive(s, 1)[0]
	j, err := core.Decode(dead.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range w.settle(s, core.Settlement{D: dead, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: j, Reason: jobrun.ReasonFailed}}) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if entry := w.list(w.keys.Dead)[0]; !strings.Contains(entry, `"priority":"high"`) {
		t.Errorf("the dead letter lost its priority: %s", entry)
	}
}

func TestRecoveryKeepsPriorities(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	orphan := w.keys.Processing + "gone"
	for i, priority := range []string{`"high"`, `"low"`, `null`, `"high"`, `"critical"`, `null`} { // as taken, oldest first
		w.pushTo(orphan, levelJob(fmt.Sprintf("j%d", i), priority))
	}
	w.raw.SAdd(t.Context(), w.keys.Members, "gone")
	w.pushTo(w.keys.Ready+":high", levelJob("waiting", `"high"`))
	s, _ := w.open(quick, byLevel)
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.eventually("the orphan's jobs are back", func() bool { return len(w.processing()) == 0 })
	w.wantLists(map[string][]string{"critical": {"j4"}, "high": {"j0", "j3", "waiting"}, "": {"j2", "j5"}, "low": {"j1"}})
}

func TestIdleSourceWakesForEveryPriorityList(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newLeveled(t)
	o := quick
	o.Block, o.DelayPoll = 10*time.Second, 10*time.Second
	s, _ := w.open(o, byLevel)
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range 200 {
		list := w.keys.Lists[random.IntN(len(w.keys.Lists))]
		pause := time.Duration(random.IntN(4)) * time.Millisecond
		push := time.AfterFunc(pause, func() { w.raw.LPush(context.Background(), list, job(strconv.Itoa(i))) })
		start := time.Now()
		ds := w.receive(s, 1)
		push.Stop()
		if took := time.Since(start) - pause; took > 3*time.Second {
			t.Fatalf("job %d on %s came %s after its push (seed %d)", i, list, took, seed)
		}
		w.settleAll(s, core.VerdictDone, ds...)
	}
}

// No invalidation announces a job that arrives between an empty claim and the read that arms the tracking.
func TestSourceFindsAPriorityJobThatArrivesBeforeItTracksTheLists(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	list := w.keys.PriorityLists()[0]
	push := sync.OnceFunc(func() { w.raw.LPush(context.Background(), list, job("early")) })
	w.proxied().Filter(func(c testproxy.Chunk) testproxy.Action {
		request := string(c.Bytes)
		if c.Direction == testproxy.ToServer && strings.Contains(request, "\r\nexists\r\n") && strings.Contains(request, list) {
			push()
		}
		return testproxy.Pass
	})
	o := quick
	o.Block = 2 * waitTimeout
	o.DelayPoll = 2 * waitTimeout
	s, _ := w.open(o, byLevel)
	w.settleAll(s, core.VerdictDone, w.receiveIDs(s, "early")...)
}

func TestPriorityListsArePolledWithoutClientTracking(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	if err := w.raw.Do(t.Context(), "ACL", "SETUSER", "worker", "on", ">secret", "~*", "&*", "+@all", "-client|tracking").Err(); err != nil {
		t.Fatal(err)
	}
	w.url = "redis://worker:secret@" + w.server.Addr + "/0"
	o := quick
	o.Block = 10 * time.Second
	s, _ := w.open(o, byLevel)
	for _, list := range w.keys.Lists {
		time.AfterFunc(50*time.Millisecond, func() { w.raw.LPush(context.Background(), list, job(list)) })
		start := time.Now()
		w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("%s: %s", list, took)
		}
	}
}

func TestIdleSourceDoesNotPollWithClientTracking(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	o := quick
	o.Block, o.DelayPoll, o.Lease, o.Sweep = 30*time.Second, 30*time.Second, time.Minute, time.Minute
	s, _ := w.open(o, byLevel)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := s.Receive(ctx, 1)
		ended <- err
	}()
	w.blocked(1)
	last := int64(-1)
	w.eventually("half a second without a command", func() bool {
		now := w.commands()
		quiet := now == last
		last = now
		<-time.After(500 * time.Millisecond)
		return quiet
	})
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// commands returns how many commands the server has run, including those in scripts.
func (w *fixture) commands() (sum int64) {
	w.Helper()
	info, err := w.raw.Info(context.Background(), "commandstats").Result()
	if err != nil {
		w.Fatal(err)
	}
	for line := range strings.Lines(info) {
		_, rest, ok := strings.Cut(line, ":calls=")
		if !ok || strings.HasPrefix(line, "cmdstat_info") {
			continue
		}
		calls, _, _ := strings.Cut(rest, ",")
		n, err := strconv.ParseInt(calls, 10, 64)
		if err != nil {
			w.Fatal(err)
		}
		sum += n
	}
	return sum
}

// The worker has a small pool, high concurrency and five lists, and idles for longer than a
// lease.
func TestBlockingCommandsDoNotExhaustThePool(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newLeveled(t)
	o := Options{Pool: 4, Block: 5 * time.Second, Lease: 3 * time.Second}
	var runs runCounter
	var mu sync.Mutex
	var costs []time.Duration
	var failed []error
	finished := map[string]time.Time{}
	worker := w.workOn(binding(byLevel, func(b *core.Binding) { b.Concurrency = 64 }), o, func(_ context.Context, j *core.Job) error {
		first := runs.note(j.ID) == 1
		mu.Lock()
		finished[j.ID] = time.Now()
		mu.Unlock()
		if first && strings.HasSuffix(j.ID, "7") {
			return core.RetryAfter(20*time.Millisecond, nil)
		}
		return nil
	}, func(e *core.Event) {
		mu.Lock()
		defer mu.Unlock()
		switch e.Kind {
		case eventkind.Finished:
			costs = append(costs, time.Since(finished[e.Job.ID]))
		case eventkind.SettleError:
			failed = append(failed, e.Err)
		}
	})
	load := func(name string) {
		for i := range 500 {
			w.pushTo(w.keys.Lists[i%3], job(fmt.Sprintf("%s%d", name, i)))
		}
	}
	settled := func(n int) {
		w.eventually(fmt.Sprintf("%d jobs are settled", n), func() bool {
			return runs.distinct() == n && w.drained()
		})
	}
	load("a")
	settled(500)

	for idle := time.Now(); time.Since(idle) < 7*time.Second; <-time.After(100 * time.Millisecond) {
		leases := w.raw.ZRangeWithScores(t.Context(), w.keys.Leases, 0, -1).Val()
		if len(leases) != 1 || leases[0].Score < float64(w.raw.Time(t.Context()).Val().UnixMilli()) {
			t.Fatalf("the leases are %v", leases)
		}
		if status := worker.engine.Status(); !status.Ready {
			t.Fatalf("not ready: %s", status.Reason)
		}
	}
	blocked := w.raw.InfoMap(t.Context(), "clients").Val()["Clients"]["blocked_clients"]
	if n, err := strconv.Atoi(blocked); err != nil || n > 1 {
		t.Errorf("%s clients are blocked at the server, want one BLMOVE", blocked)
	}

	load("b")
	settled(1000)
	if err := worker.end(); err != nil {
		t.Error(err)
	}
	if len(failed) > 0 {
		t.Errorf("settling failed: %v", failed)
	}
	slices.Sort(costs)
	p50, p99 := costs[len(costs)/2], costs[len(costs)*99/100]
	t.Logf("%d settlements, p50 %s, p99 %s", len(costs), p50, p99)
	if p50 > 250*time.Millisecond || p99 > o.Block/2 { // an exhausted pool would add up to Block
		t.Errorf("from a handler's end to its settlement it is %s, p99 %s", p50, p99)
	}
}

func TestAWorkerWithoutLevelsGetsTheJobsOfEveryPriority(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	for _, level := range []string{":low", "", ":high", ":critical"} {
		w.pushTo(w.keys.Ready+level, job("a"+level), job("b"+level))
	}
	d := w.driver(Options{Sweep: 20 * time.Millisecond})
	if stats, err := d.Inspect(t.Context(), binding()); err != nil || *stats.Ready != 8 {
		t.Errorf("the jobs with a priority are not counted: %v", err)
	}
	s, err := d.OpenSource(t.Context(), binding(), &recorder{})
	testenv.Must(t, err)
	defer w.close(s.(*source))
	w.eventually("one list", func() bool { return len(w.list(w.keys.Ready)) == 8 })
	w.wantLists(map[string][]string{"": {"a:critical", "b:critical", "a:high", "b:high", "a", "b", "a:low", "b:low"}})

	w.pushTo(w.keys.Ready+":medium", job("later"))
	w.eventually("the later job", func() bool { return len(w.list(w.keys.Ready)) == 9 })
}
