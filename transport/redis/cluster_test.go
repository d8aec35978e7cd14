package redis

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// clusterWorld is a Cluster with one queue, seen from outside the driver too.
type clusterWorld struct {
	*world
	cluster *testredis.Cluster
	client  *goredis.ClusterClient
}

func newClusterWorld(t *testing.T, replicas bool) *clusterWorld {
	t.Helper()
	c := testredis.StartCluster(t, replicas)
	w := &clusterWorld{
		world:   &world{T: t, keys: newKeys(binding(), Options{}.withDefaults()), url: c.URL()},
		cluster: c, client: c.Client(),
	}
	w.look()
	return w
}

// look makes raw the node that has the queue now.
func (w *clusterWorld) look() {
	w.Helper()
	owner, _ := w.cluster.Owner(w.keys.consumers)
	w.raw = owner.Client()
}

// slotSpy is a hook that notes every call whose keys are not in one slot.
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
		if !SameSlot(fmt.Sprint(key), fmt.Sprint(args[3])) {
			s.wrong = append(s.wrong, fmt.Sprint(args[3:3+n]))
		}
	}
}

// spied puts the spy on every node's client.
func (w *clusterWorld) spied(d *Driver) *slotSpy {
	spy := &slotSpy{}
	for _, node := range w.cluster.Nodes {
		d.servers.at(node.Addr).AddHook(spy)
	}
	return spy
}

func TestB32_OnAClusterEveryStepPassesAndNoCallHasKeysOfTwoSlots(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, false)
	d := w.driver(quick)
	spy := w.spied(d)
	ctx := t.Context()
	for _, queue := range []string{"orders", "mails"} {
		ours := func(b *core.Binding) { b.Priority, b.Queue = core.PriorityLevels, queue }
		w.keys = newKeys(binding(ours), Options{}.withDefaults())
		w.look()

		// A consumer that died with a job, known to nobody.
		if err := w.raw.LPush(ctx, w.keys.processing+"dead", job("orphan")).Err(); err != nil {
			t.Fatal(err)
		}
		port, err := d.OpenPublisher(ctx, binding(ours))
		if err != nil {
			t.Fatal(err)
		}
		ear := &ear{}
		opened, err := d.OpenSource(ctx, binding(ours), ear)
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
		if ids := slices.Sorted(slices.Values(idsOf(w.world, ds))); !slices.Equal(ids, []string{"0", "1", "2", "3", "orphan"}) {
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
			core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: dead, Reason: core.ReasonFailed}},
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
		if r, err := deadletter.Replay(ctx, store, port, deadletter.Filter{}, deadletter.ReplayOptions{}); err != nil || r.Replayed != 1 {
			t.Errorf("%s: replayed %+v, %v", queue, r, err)
		}
		w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
		for _, paused := range []bool{true, false} {
			if err := d.PauseQueue(ctx, binding(ours), paused); err != nil {
				t.Error(err)
			}
			w.eventually("the consumer hears of the pause", func() bool { return ear.now().Paused == paused })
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

func TestB32_NoScriptMakesAKeyOfItsOwn(t *testing.T) {
	t.Parallel()
	files, err := fs.Glob(os.DirFS("lua"), "*.lua")
	if err != nil || len(files) == 0 {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`(?:call|try)\('([A-Z]+)'(?:, ([^,)]+(?:\([^)]*\))?))?`)
	keyless := []string{"TIME"}
	key := regexp.MustCompile(`^(KEYS\[[^]]+\]|consumers|processing|sequence|found|delay|bell|dead|ready|members|gone)$`)
	for _, name := range files {
		text, err := os.ReadFile(path.Join("lua", name))
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(keyless, match[1]) && !key.MatchString(match[2]) {
				t.Errorf("%s: %s has a key that is not one of KEYS", name, match[0])
			}
		}
	}
}

func TestDeadLettersMoveToAQueueOfAnotherSlot(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, false)
	d := w.driver(quick)
	for i := range 20 {
		record := deadletter.Append(nil, &core.DeadRecord{Job: &core.Job{V: 1, ID: fmt.Sprint(i), Type: "t", Payload: []byte(`{}`), Attempt: 1}, Reason: core.ReasonFailed})
		if err := w.raw.LPush(t.Context(), w.keys.dead, record).Err(); err != nil {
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
	if SameSlot("{orders}", "{mails}") {
		t.Fatal("the queues are in one slot")
	}
	r, err := deadletter.Replay(t.Context(), store, port, deadletter.Filter{}, deadletter.ReplayOptions{})
	if err != nil || r.Replayed != 20 {
		t.Fatalf("replayed %+v, %v", r, err)
	}
	if left := w.list(w.keys.dead); len(left) != 0 {
		t.Errorf("%d entries are left", len(left))
	}
	w.keys = newKeys(binding(elsewhere), Options{}.withDefaults())
	w.look()
	if n := len(w.list(w.keys.ready)); n != 20 {
		t.Errorf("%d jobs arrived", n)
	}
}

func TestKeysOfSeveralSlotsAreRefusedOnACluster(t *testing.T) {
	t.Parallel()
	d, err := New("redis+cluster://127.0.0.1:1", quick)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close(context.Background())
	for name, o := range map[string]Options{
		"plain":              {KeyStyle: KeyStylePlain},
		"swoolefy":           {KeyStyle: KeyStyleSwoolefy},
		"a list elsewhere":   {Keys: Keys{Ready: "jobs"}},
		"a tag before ours":  {Keys: Keys{Delay: "{a}{orders}"}},
		"dead ones by a tag": {DeadPrefix: "{dead}:"},
	} {
		_, err := d.OpenSource(t.Context(), binding(func(b *core.Binding) { b.Options = o }), &ear{})
		if setup, ok := err.(*core.SetupError); !ok || !strings.Contains(setup.Sentence, "in one slot") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAQueueIsConsumedWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, false)
	var ran ledger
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

	from, slot := w.cluster.Owner(w.keys.consumers)
	to := w.cluster.AddNode() // one that no table has yet
	publish(200)
	w.cluster.BeginMove(slot, from, to)
	publish(200) // with ASK, where the list is gone from its old node
	w.cluster.EndMove(slot, from, to)
	publish(200)
	done("the jobs around the move have run")

	// The wait follows, too: nothing but it would see the job at once.
	w.look()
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

func TestAReplicaOfTheClusterTakesOverUnderLoad(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, true)
	var ran ledger
	worker := w.work(quick, func(context.Context, *core.Job) error { return nil }, func(e *core.Event) {
		if e.Kind == core.EventFinished {
			ran.note(e.Job.ID)
		}
	})
	const n = 20_000
	w.push(jobs(n)...)
	w.eventually("the replica has the jobs", func() bool { return w.raw.Wait(t.Context(), 1, time.Second).Val() >= 1 })
	w.eventually("jobs are at work", func() bool { return ran.distinct() > 200 })
	old, _ := w.cluster.Owner(w.keys.consumers)
	old.Kill()
	killed := time.Now()
	if left := n - ran.distinct(); left == 0 {
		t.Error("the load was gone before the failover")
	}
	w.eventually("the worker is not ready", func() bool { return !worker.engine.Status().Ready })
	w.look()
	away := time.Since(killed)
	w.eventually("the worker is ready again", func() bool { return worker.engine.Status().Ready })
	t.Logf("a replica took over within %s, the worker was ready after %s", away, time.Since(killed))
	w.eventually("every job was settled", func() bool { return ran.distinct() == n })
	if err := worker.end(); err != nil {
		t.Error(err)
	}
}

func TestConnectionsToAClusterAreBoundedByItsNodesNotByConcurrency(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, false)
	w.url += "?client_name=counted"
	o := quick
	o.Pool = 3
	d := w.driver(o)
	const queues = 4
	var ran ledger
	for q := range queues {
		b := binding(func(b *core.Binding) { b.Queue, b.Concurrency = fmt.Sprint("q", q), 64 })
		k := newKeys(b, o.withDefaults())
		pipe := w.client.Pipeline()
		for i := range 500 {
			pipe.LPush(t.Context(), k.ready, job(fmt.Sprint(q, "-", i)))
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

func TestTheClientOfANodeThatHasLeftTheClusterIsClosed(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t, false)
	d := w.driver(quick)
	c := d.servers.(*cluster)
	gone := c.at("127.0.0.1:1")                                  // as a table or a MOVED once named it
	if _, err := d.Inspect(t.Context(), binding()); err != nil { // a connection brings a table
		t.Fatal(err)
	}
	if err := gone.Ping(t.Context()).Err(); err != goredis.ErrClosed {
		t.Errorf("asked: %v", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes["127.0.0.1:1"] != nil || len(c.nodes) == 0 {
		t.Errorf("the nodes are %v", slices.Collect(maps.Keys(c.nodes)))
	}
}
