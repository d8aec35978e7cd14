package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// proxied puts a proxy between the driver and the server.
func (w *fixture) proxied() *testproxy.Proxy {
	p := testproxy.Start(w.T, w.server.Addr)
	w.url = "redis://" + p.Addr() + "/0"
	return p
}

// receiveWithRetries retries Receive after errors, as the engine does.
func (w *fixture) receiveWithRetries(s *source, n int) []*core.Delivery {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), waitTimeout)
	defer cancel()
	var all []*core.Delivery
	for len(all) < n && ctx.Err() == nil {
		ds, _ := s.Receive(ctx, n-len(all))
		all = append(all, ds...)
	}
	if len(all) != n {
		w.Fatalf("received %d jobs, want %d", len(all), n)
	}
	return all
}

func TestReceiveClaimsBatchesInOrder(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	in := jobs(100)
	w.push(in...)
	s, n := w.open(quick)
	ds, err := s.Receive(t.Context(), 40)
	if err != nil || len(ds) != 40 {
		t.Fatalf("got %d jobs, %v", len(ds), err)
	}
	ds = append(ds, w.receive(s, 60)...)
	if !slices.Equal(bodies(ds), texts(in)) {
		t.Fatal("the order changed")
	}
	if got := w.list(s.leases.Current().Processing); !slices.Equal(got, texts(in)) {
		t.Fatal("the processing list is in another order")
	}
	if !n.now().Ready {
		t.Fatalf("not ready: %s", n.now().Reason)
	}
	w.settleAll(s, core.VerdictDone, ds...)
	w.close(s)
	w.wantKeys()
}

func TestReceiveWaitsForAJob(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(Options{})
	got := make(chan []*core.Delivery)
	go func() {
		ds, _ := s.Receive(t.Context(), 10)
		got <- ds
	}()
	w.blocked(1)
	w.push(job("a"))
	if ds := <-got; len(ds) != 1 || string(ds[0].Body) != job("a") {
		t.Fatalf("got %q", bodies(ds))
	}
}

// blocked waits until the server has n blocked clients.
func (w *fixture) blocked(n int) {
	w.Helper()
	w.eventually("clients wait at the server", func() bool {
		info := w.raw.InfoMap(w.Context(), "clients").Item("Clients", "blocked_clients")
		return info == string(rune('0'+n))
	})
}

func TestReceiveEndsWithItsContextAndLosesNothing(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(Options{}) // waits of 5 s
	for i := range 30 {
		ctx, cancel := context.WithCancel(t.Context())
		returned := make(chan []*core.Delivery)
		go func() {
			ds, err := s.Receive(ctx, 1)
			if err != nil {
				t.Error(err)
			}
			returned <- ds
		}()
		if i%3 != 0 { // otherwise cancel before BLMOVE
			w.blocked(1)
		}
		if i%3 == 2 { // a job races with the cancellation
			go w.raw.LPush(context.Background(), w.keys.Ready, job("x"))
		}
		start := time.Now()
		cancel()
		ds := <-returned
		if took := time.Since(start); took > 2*time.Second {
			t.Fatalf("it took %s", took)
		}
		if i%3 == 2 && len(ds) == 0 {
			ds = w.receive(s, 1)
		}
		w.settleAll(s, core.VerdictDone, ds...)
	}
	w.close(s)
	w.wantKeys()
}

func TestReceiveReconcilesALostClaimReply(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	p := w.proxied()
	s, _ := w.open(quick)
	w.push(jobs(1)...)
	w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)

	in := append(jobs(20), job("twin"), job("twin"))
	held := func() []*core.Delivery { w.push(in[:2]...); return w.receive(s, 2) }()
	p.LoseReplies(script.Claim.Hash(), 1, nil)
	w.push(in[2:]...)
	if ds, err := s.Receive(t.Context(), 100); err == nil {
		t.Fatalf("received %d jobs although the reply was lost", len(ds))
	}
	ds := append(held, w.receiveWithRetries(s, 20)...)
	if !slices.Equal(bodies(ds), texts(in)) {
		t.Fatalf("got %q", bodies(ds))
	}
	w.settleAll(s, core.VerdictDone, ds...)
	w.close(s)
	w.wantKeys()
}

func TestReceiveReportsWrongType(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.Set(t.Context(), w.keys.Ready, "text", 0)
	s, n := w.open(quick)
	_, err := s.Receive(t.Context(), 1)
	if err == nil || n.now().Ready || !contains(n.now().Reason, w.keys.Ready, "WRONGTYPE") {
		t.Fatalf("error %v, status %+v", err, n.now())
	}
	w.raw.Del(t.Context(), w.keys.Ready)
	w.push(job("a"), "", "\xff\xfe") // PHP pushes "" if json_encode fails
	ds := w.receiveWithRetries(s, 3)
	if !slices.Equal(bodies(ds), []string{job("a"), "", "\xff\xfe"}) || !n.now().Ready {
		t.Fatalf("got %q, status %+v", bodies(ds), n.now())
	}
	w.settleAll(s, core.VerdictDone, ds...)
}

func TestReceiveWorksAboveMaxmemory(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(jobs(100)...)
	w.raw.ConfigSet(t.Context(), "maxmemory", "1")
	if err := w.raw.LPush(t.Context(), "x", "y").Err(); err == nil {
		t.Fatal("the memory is not full")
	}
	s, _ := w.open(quick)
	ds := w.receive(s, 100)
	if err := s.leases.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, err := range w.settle(s, core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: ds[0].Body, Delay: time.Hour},
		core.Settlement{D: ds[1], Verdict: core.VerdictRelease}, core.Settlement{D: ds[2], Verdict: core.VerdictDone}) {
		if err != nil {
			t.Errorf("item %d: %v", i, err)
		}
	}
	w.close(s)
	if ready, delayed := len(w.list(w.keys.Ready)), w.delayed(); ready != 98 || delayed != 1 {
		t.Fatalf("%d ready, %d delayed", ready, delayed)
	}
}

func TestOpenSourceReturnsSetupErrors(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.Do(t.Context(), "ACL", "SETUSER", "reader", "on", ">canary", "~*", "+@all", "-lpush")
	setup := func(name, fix string, d *Driver, change ...func(*core.Binding)) {
		t.Helper()
		_, err := d.OpenSource(t.Context(), binding(change...), &recorder{})
		var setup *core.SetupError
		if !errors.As(err, &setup) || contains(err.Error(), "canary") || !contains(err.Error(), fix) {
			t.Errorf("%s: %v", name, err)
		}
	}
	at := func(address string) *Driver {
		w.url = "redis://" + strings.Replace(address, "HOST", w.server.Addr, 1)
		return w.driver(quick)
	}
	setup("a denied command", "ACL SETUSER <user name> +lpush", at("reader:canary@HOST"))
	setup("a wrong password", "correct user and password", at("reader:wrong-canary@HOST"))
	setup("a database that is not there", "number of a database", at("HOST/99"))
	setup("an unknown key style", "key_style", w.driver(quick), func(b *core.Binding) { b.Options = Options{KeyStyle: "php"} })
	setup("replicas", "wait_replicas", w.driver(quick), func(b *core.Binding) { b.Options = &Options{WaitReplicas: -1} })
	setup("foreign options", "", w.driver(quick), func(b *core.Binding) { b.Options = 1 })
	for _, url := range []string{"redis://user:canary@host:port/x", "http://user:canary@host/", "redis://u:can#ary@h:1", "canary"} {
		_, err := Open(url, Options{})
		var setup *core.SetupError
		if !errors.As(err, &setup) || contains(err.Error(), "canary") || contains(err.Error(), "ary@") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func TestLargeBodiesAreMovedAFewAtATime(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(Options{Lease: time.Minute, Sweep: time.Hour, DelayPoll: time.Hour})
	s.maintenance.stop() // the test promotes
	const n, most = 12, 4
	var want []string
	for i := range n {
		want = append(want, fmt.Sprintf("%02d%s", i, strings.Repeat("x", 3<<20)))
		w.raw.ZAdd(t.Context(), w.keys.Delay, goredis.Z{Score: float64(i), Member: want[i]})
	}
	inSteps := func(what string, step func() (int, error)) {
		t.Helper()
		for total := 0; total < n; {
			moved, err := step()
			if err != nil || moved == 0 || moved > most {
				t.Fatalf("%s moved %d large bodies in one call (%v), want at most %d", what, moved, err, most)
			}
			total += moved
		}
	}
	inSteps("promote", func() (int, error) {
		moved, _, err := s.promoter.Promote(t.Context())
		return moved, err
	})
	var got []string
	claim := func() (int, error) {
		ds, err := s.Claim(n)
		got = append(got, bodies(ds)...)
		return len(ds), err
	}
	inSteps("claim", claim)
	inSteps("release", func() (int, error) {
		moved, _, err := s.leases.Requeue(t.Context(), s.leases.Current().ID, lease.Stopped, 0)
		return moved, err
	})
	if !slices.Equal(got, want) {
		t.Error("the jobs were not claimed in the order of their due times")
	}
	if !slices.Equal(w.list(w.keys.Ready), want) {
		t.Error("the jobs were not requeued in order")
	}
}
