package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// clusterFixture is a fixture on a Cluster.
type clusterFixture struct {
	*fixture
	cluster *testredis.Cluster
	client  *goredis.ClusterClient
}

func newClusterFixture(t *testing.T, replicas bool) *clusterFixture {
	t.Helper()
	c := testredis.StartCluster(t, replicas)
	w := &clusterFixture{
		fixture: &fixture{T: t, keys: newKeys(binding(), Options{}.withDefaults()), url: c.URL()},
		cluster: c, client: c.Client(),
	}
	w.findMaster()
	return w
}

// findMaster points raw at the queue's current master.
func (w *clusterFixture) findMaster() {
	w.Helper()
	owner, _ := w.cluster.Owner(w.keys.Leases)
	w.raw = owner.Client()
}

// slotSpy is a hook that records cross-slot script calls.
type slotSpy struct {
	mu    sync.Mutex
	calls int
	wrong []string
}

func (s *slotSpy) DialHook(next goredis.DialHook) goredis.DialHook { return next }

func (s *slotSpy) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, cmd goredis.Cmder) error {
		s.note(cmd)
		return next(ctx, cmd)
	}
}

func (s *slotSpy) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []goredis.Cmder) error {
		for _, cmd := range cmds {
			s.note(cmd)
		}
		return next(ctx, cmds)
	}
}

func (s *slotSpy) note(cmd goredis.Cmder) {
	args := cmd.Args()
	if name := strings.ToLower(fmt.Sprint(args[0])); name != "eval" && name != "evalsha" {
		return
	}
	n, _ := strconv.Atoi(fmt.Sprint(args[2]))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	for _, key := range args[3 : 3+n] {
		if !sameSlot(fmt.Sprint(key), fmt.Sprint(args[3])) {
			s.wrong = append(s.wrong, fmt.Sprint(args[3:3+n]))
		}
	}
}

// spied puts the spy on every node's client.
func (w *clusterFixture) spied(d *Driver) *slotSpy {
	spy := &slotSpy{}
	for _, node := range w.cluster.Nodes {
		d.pool.ForAddr(node.Addr).AddHook(spy)
	}
	return spy
}

func TestNoCrossSlotCallsOnACluster(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	d := w.driver(quick)
	spy := w.spied(d)
	ctx := t.Context()
	for _, queue := range []string{"orders", "mails"} {
		ours := func(b *core.Binding) { b.Priority, b.Queue = core.PriorityLevels, queue }
		w.keys = newKeys(binding(ours), Options{}.withDefaults())
		w.findMaster()

		// The processing list of a crashed, unregistered consumer.
		if err := w.raw.LPush(ctx, w.keys.Processing+"dead", job("orphan")).Err(); err != nil {
			t.Fatal(err)
		}
		port, err := d.OpenPublisher(ctx, binding(ours))
		if err != nil {
			t.Fatal(err)
		}
		recorder := &recorder{}
		opened, err := d.OpenSource(ctx, binding(ours), recorder)
		if err != nil {
			t.Fatal(err)
		}
		s := opened.(*source)
		var msgs []core.Message
		for i, p := range []core.Priority{core.PriorityCritical, core.PriorityNormal, core.PriorityLow, core.PriorityNormal} {
			m := core.Message{Body: []byte(levelJob(fmt.Sprint(i), strconv.Quote(p.String()))), Priority: p}
			if i == 3 {
				m.Delay = 300 * time.Millisecond
			}
			msgs = append(msgs, m)
		}
		if errs := port.Publish(ctx, msgs); errs != nil {
			t.Fatal(errs)
		}
		ds := w.receive(s, 5)
		if ids := slices.Sorted(slices.Values(idsOf(w.fixture, ds))); !slices.Equal(ids, []string{"0", "1", "2", "3", "orphan"}) {
			t.Errorf("%s: received %q", queue, ids)
		}
		dead, err := core.Decode(ds[0].Body)
		if err != nil {
			t.Fatal(err)
		}
		next, err := s.Isolate(ctx, ds[3], append(ds[3].Body, ' '))
		if err != nil {
			t.Fatal(err)
		}
		for i, err := range w.settle(s,
			core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: dead, Reason: jobrun.ReasonFailed}},
			core.Settlement{D: ds[1], Verdict: core.VerdictRetry, Next: ds[1].Body, Delay: 50 * time.Millisecond},
			core.Settlement{D: ds[2], Verdict: core.VerdictRelease},
			core.Settlement{D: next, Verdict: core.VerdictDone},
			core.Settlement{D: ds[4], Verdict: core.VerdictDone},
		) {
			if err != nil {
				t.Errorf("%s: item %d: %v", queue, i, err)
			}
		}
		w.settleAll(s, core.VerdictDone, w.receive(s, 2)...)

		store, err := d.OpenDeadLetters(ctx, binding(ours))
		if err != nil {
			t.Fatal(err)
		}
		if r, err := deadops.Replay(ctx, store, port, deadletter.Filter{}, deadops.ReplayOptions{}); err != nil || r.Replayed != 1 {
			t.Errorf("%s: replayed %+v, %v", queue, r, err)
		}
		w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
		for _, paused := range []bool{true, false} {
			if err := d.PauseQueue(ctx, binding(ours), paused); err != nil {
				t.Error(err)
			}
			w.eventually("the pause state changes", func() bool { return recorder.now().Paused == paused })
		}
		if stats, err := d.Inspect(ctx, binding(ours)); err != nil || *stats.Ready+*stats.Delayed+*stats.InFlight+*stats.Dead != 0 {
			t.Errorf("%s: left behind %+v, %v", queue, stats, err)
		}
		w.close(s)
	}
	spy.mu.Lock()
	defer spy.mu.Unlock()
	if spy.calls == 0 || len(spy.wrong) > 0 {
		t.Errorf("of %d script calls these have keys of several slots: %q", spy.calls, spy.wrong)
	}
}

func TestDeadLettersMoveToAQueueOfAnotherSlot(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	d := w.driver(quick)
	for i := range 20 {
		record := deadletter.Append(nil, &core.DeadRecord{Job: &core.Job{V: 1, ID: fmt.Sprint(i), Type: "t", Payload: []byte(`{}`), Attempt: 1}, Reason: jobrun.ReasonFailed})
		if err := w.raw.LPush(t.Context(), w.keys.Dead, record).Err(); err != nil {
			t.Fatal(err)
		}
	}
	store, err := d.OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := func(b *core.Binding) { b.Queue = "mails" }
	port, err := d.OpenPublisher(t.Context(), binding(elsewhere))
	if err != nil {
		t.Fatal(err)
	}
	if sameSlot("{orders}", "{mails}") {
		t.Fatal("the queues are in one slot")
	}
	r, err := deadops.Replay(t.Context(), store, port, deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || r.Replayed != 20 {
		t.Fatalf("replayed %+v, %v", r, err)
	}
	if left := w.list(w.keys.Dead); len(left) != 0 {
		t.Errorf("%d entries are left", len(left))
	}
	w.keys = newKeys(binding(elsewhere), Options{}.withDefaults())
	w.findMaster()
	if n := len(w.list(w.keys.Ready)); n != 20 {
		t.Errorf("%d jobs arrived", n)
	}
}

func TestCrossSlotKeysAreRejected(t *testing.T) {
	t.Parallel()
	d, err := Open("redis+cluster://127.0.0.1:1", quick)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close(context.Background())
	for name, o := range map[string]Options{
		"plain":                              {KeyStyle: KeyStylePlain},
		"swoolefy":                           {KeyStyle: KeyStyleSwoolefy},
		"a list elsewhere":                   {Keys: Keys{Ready: "jobs"}},
		"a tag before ours":                  {Keys: Keys{Delay: "{a}{orders}"}},
		"hash tag in the dead-letter prefix": {DeadPrefix: "{dead}:"},
	} {
		_, err := d.OpenSource(t.Context(), binding(func(b *core.Binding) { b.Options = o }), &recorder{})
		if setup, ok := err.(*core.SetupError); !ok || !strings.Contains(setup.Sentence, "in one slot") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConsumeDuringSlotMigration(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	var ran runCounter
	worker := w.work(quick, func(_ context.Context, j *core.Job) error {
		ran.note(j.ID)
		return nil
	})
	port, err := w.driver(quick).OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	published := 0
	publish := func(n int) {
		t.Helper()
		for range n {
			if errs := port.Publish(t.Context(), []core.Message{{Body: []byte(job(fmt.Sprint(published)))}}); errs != nil {
				t.Fatal(errs)
			}
			published++
		}
	}
	done := func(what string) {
		t.Helper()
		w.eventually(what, func() bool { return ran.distinct() == published && worker.engine.Status().Ready })
	}
	publish(200)
	done("the jobs before the move have run")

	from, slot := w.cluster.Owner(w.keys.Leases)
	to := w.cluster.AddNode() // not in any slot map yet
	publish(200)
	w.cluster.BeginMove(slot, from, to)
	publish(200) // with ASK, where the list is gone from its old node
	w.cluster.EndMove(slot, from, to)
	publish(200)
	done("the jobs around the move have run")

	// The blocking connection must follow the slot too.
	w.findMaster()
	w.eventually("the worker waits at the new node", func() bool {
		return strings.Contains(w.raw.ClientList(t.Context()).Val(), "cmd=blmove")
	})
	begin := time.Now()
	publish(1)
	done("a job has run after the move")
	t.Logf("a job after the move ran within %s", time.Since(begin))
	if most := ran.most(); most != 1 {
		t.Errorf("a job ran %d times", most)
	}
	if err := worker.end(); err != nil {
		t.Error(err)
	}
}

func TestClusterFailoverUnderLoad(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, true)
	var ran runCounter
	worker := w.work(quick, func(context.Context, *core.Job) error { return nil }, func(e *core.Event) {
		if e.Kind == eventkind.Finished {
			ran.note(e.Job.ID)
		}
	})
	const n = 20_000
	w.push(jobs(n)...)
	w.eventually("the replica has the jobs", func() bool { return w.raw.Wait(t.Context(), 1, time.Second).Val() >= 1 })
	w.eventually("jobs are running", func() bool { return ran.distinct() > 200 })
	old, _ := w.cluster.Owner(w.keys.Leases)
	old.Kill()
	killed := time.Now()
	if left := n - ran.distinct(); left == 0 {
		t.Error("the load was gone before the failover")
	}
	w.eventually("the worker is not ready", func() bool { return !worker.engine.Status().Ready })
	w.findMaster()
	away := time.Since(killed)
	w.eventually("the worker is ready again", func() bool { return worker.engine.Status().Ready })
	t.Logf("a replica took over within %s, the worker was ready after %s", away, time.Since(killed))
	w.eventually("every job was settled", func() bool { return ran.distinct() == n })
	if err := worker.end(); err != nil {
		t.Error(err)
	}
}

func TestClusterConnectionsDoNotGrowWithConcurrency(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	w.url += "?client_name=counted"
	o := quick
	o.Pool = 3
	d := w.driver(o)
	const queues = 4
	var ran runCounter
	for q := range queues {
		b := binding(func(b *core.Binding) { b.Queue, b.Concurrency = fmt.Sprint("q", q), 64 })
		k := newKeys(b, o.withDefaults())
		pipe := w.client.Pipeline()
		for i := range 500 {
			pipe.LPush(t.Context(), k.Ready, job(fmt.Sprint(q, "-", i)))
		}
		if _, err := pipe.Exec(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.workDriver(d, b, func(_ context.Context, j *core.Job) error {
			ran.note(j.ID)
			return nil
		})
	}
	w.eventually("all jobs have run", func() bool { return ran.distinct() == queues*500 })
	connections := 0
	for _, node := range w.cluster.Nodes {
		connections += strings.Count(node.Client().ClientList(t.Context()).Val(), " name=counted ")
	}
	if limit := o.Pool*len(w.cluster.Nodes) + 2*queues; connections > limit {
		t.Errorf("%d connections, at most %d are for commands and waits", connections, limit)
	}
	t.Logf("%d connections", connections)
}

func TestClientOfARemovedNodeIsClosed(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	d := w.driver(quick)
	gone := d.pool.ForAddr("127.0.0.1:1")                        // as if MOVED had named it
	if _, err := d.Inspect(t.Context(), binding()); err != nil { // connecting reloads the slot map
		t.Fatal(err)
	}
	if err := gone.Ping(t.Context()).Err(); err != goredis.ErrClosed {
		t.Errorf("asked: %v", err)
	}
	if d.pool.ForAddr("127.0.0.1:1") == gone {
		t.Error("the closed client is still cached")
	}
}
