package redis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestKeyNames(t *testing.T) {
	t.Parallel()
	five := func(ready string) []string {
		return []string{ready + ":critical", ready + ":high", ready + ":medium", ready, ready + ":low"}
	}
	cases := map[string]struct {
		o                Options
		mode             core.PriorityMode
		lists            []string
		delay, dead, raw string
		processing       string
	}{
		"hashtag": {Options{}, core.PriorityNone, []string{"dq:ready:{orders}"}, "dq:delay:{orders}", "job:dead:{orders}", "job:dead:{orders}", "dq:processing:{orders}:"},
		"hashtag with levels": {Options{Prefix: "p"}, core.PriorityLevels, five("p:ready:{orders}"),
			"p:delay:{orders}", "job:dead:{orders}", "job:dead:{orders}", "p:processing:{orders}:"},
		"plain with levels": {Options{KeyStyle: KeyStylePlain}, core.PriorityLevels, five("dq:ready:orders"),
			"dq:delay:orders", "job:dead:orders", "job:dead:orders:raw", "dq:processing:orders:"},
		"swoolefy": {Options{KeyStyle: KeyStyleSwoolefy}, core.PriorityNone, []string{"orders:priority_queue", "orders"},
			"orders:retry_queue_sort", "job:dead:orders", "job:dead:orders:raw", "dq:processing:{orders}:"},
		"own names": {Options{KeyStyle: KeyStylePlain, Keys: Keys{Ready: "r", Priority: "p", Delay: "z", Dead: "x"}}, core.PriorityLevels, []string{"p", "r"},
			"z", "x", "x:raw", "dq:processing:orders:"},
		"one own name": {Options{Keys: Keys{Ready: "r"}}, core.PriorityLevels, five("r"), "dq:delay:{orders}", "job:dead:{orders}", "job:dead:{orders}", "dq:processing:{orders}:"},
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKeys(binding(func(b *core.Binding) { b.Priority = test.mode }), test.o.withDefaults())
			if !slices.Equal(k.Lists, test.lists) || k.Delay != test.delay || k.Dead != test.dead || k.DeadRaw != test.raw || k.Processing != test.processing {
				t.Errorf("keys are %+v", k)
			}
			if plain := k.Lists[k.ListFor(core.PriorityNormal)-1]; plain != k.Ready {
				t.Errorf("normal jobs go to %s, not to %s", plain, k.Ready)
			}
			for _, p := range core.Priorities() {
				if at := k.ListFor(p); at < 1 || at > len(k.Lists) {
					t.Errorf("%s has list %d of %d", p, at, len(k.Lists))
				}
			}
		})
	}
}

// newStyled returns a fixture with the key names of o.
func newStyled(t *testing.T, o Options, change ...func(*core.Binding)) *fixture {
	w := newFixture(t)
	w.keys = newKeys(binding(change...), o.withDefaults())
	return w
}

func TestPlainStyleStoresMalformedInputSeparately(t *testing.T) {
	t.Parallel()
	o := quick
	o.KeyStyle = KeyStylePlain
	w := newStyled(t, o)
	w.push("", job("a"))
	s, _ := w.open(o)
	ds := w.receive(s, 2)
	a, err := core.Decode(ds[1].Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range w.settle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Raw: ds[0].Body, Reason: jobrun.ReasonMalformed}},
		core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: a, Reason: jobrun.ReasonFailed}},
	) {
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := w.driver(o).deadLettersOf(binding(), nil)
	if err != nil {
		t.Fatal(err)
	}
	// Store separates them too.
	if errs := store.Store(t.Context(), []*core.DeadRecord{{Raw: []byte("x"), Reason: jobrun.ReasonMalformed}, {Job: a, Reason: jobrun.ReasonExhausted}}); errs != nil {
		t.Fatal(errs)
	}
	if jobs, raw := len(w.list("job:dead:orders")), len(w.list("job:dead:orders:raw")); jobs != 2 || raw != 2 {
		t.Fatalf("%d dead jobs, %d raw inputs, want 2 and 2", jobs, raw)
	}
	var reasons []string
	if err := deadops.Select(t.Context(), store, deadletter.Filter{}, func(e *deadletter.Entry) error {
		reasons = append(reasons, e.Record.Reason)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(reasons, " "); got != "failed exhausted malformed malformed" {
		t.Errorf("dead letters are %s", got)
	}
	stats, err := w.driver(o).Inspect(t.Context(), binding())
	if n, countErr := store.Count(t.Context()); err != nil || countErr != nil || n != 4 || *stats.Dead != 4 {
		t.Errorf("counted %d and %v, %v, %v", n, *stats.Dead, err, countErr)
	}
	port, err := w.driver(o).OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	report, err := deadops.Replay(t.Context(), store, port, deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != 2 || report.Unreadable != 2 {
		t.Errorf("replay: %+v, %v", report, err)
	}
	if raw := len(w.list("job:dead:orders:raw")); raw != 2 || len(w.list("job:dead:orders")) > 0 {
		t.Errorf("after a replay %d raw inputs are left", raw)
	}
}

func TestSwoolefyRetryIsNeverEarlyAndHasPHPFields(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	o := quick
	o.KeyStyle = KeyStyleSwoolefy
	w := newStyled(t, o)
	s, _ := w.open(o)
	php := `{"v":1,"jobId":"php","jobType":"t","payload":{},"meta":[],"attempt":1,"maxAttempts":5,"createdAt":1,"__id":"0a","__retry_num":2,"__timestamp":9}`
	w.push(php, job("own"))
	for _, d := range w.receive(s, 2) {
		start := time.Now()
		if err := w.settle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body, Delay: 1200 * time.Millisecond})[0]; err != nil {
			t.Fatal(err)
		}
		member := w.raw.ZRangeWithScores(t.Context(), "orders:retry_queue_sort", -1, -1).Val()[0]
		body := member.Member.(string)
		if early := time.UnixMilli(int64(member.Score * 1000)).Sub(start); early < 1200*time.Millisecond || early > 2300*time.Millisecond {
			t.Errorf("due %s after its retry", early)
		}
		if idOf(w, body) == "php" && body != php {
			t.Errorf("PHP's job came to be\n%s", body)
		}
		if idOf(w, body) == "own" && (!strings.Contains(body, `,"__id":"`) || !strings.HasSuffix(body, `,"__retry_num":1}`)) {
			t.Errorf("PHP cannot retry %s", body)
		}
		again := w.receive(s, 1)
		if took := time.Since(start); took < 1200*time.Millisecond || took > 8*time.Second {
			t.Errorf("it came again after %s", took)
		}
		w.settleAll(s, core.VerdictDone, again...)
	}
}

func TestRecoverySkipsConsumersOfOtherReadyLists(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	swoolefy := quick
	swoolefy.KeyStyle = KeyStyleSwoolefy
	for _, id := range []string{"dead", "dead" + newKeys(binding(), swoolefy.withDefaults()).IDSuffix} {
		w.pushTo(w.keys.Processing+id, job(id))
		w.raw.SAdd(t.Context(), w.keys.Members, id)
	}
	w.open(quick)
	w.eventually("the hashtag consumer is recovered", func() bool { return len(w.list(w.keys.Ready)) == 1 })
	w.open(swoolefy)
	w.eventually("the swoolefy consumer is recovered", func() bool { return len(w.list("orders")) == 1 })
	if own := w.list(w.keys.Ready); !slices.Equal(own, []string{job("dead")}) {
		t.Errorf("in %s are %v", w.keys.Ready, own)
	}
}

func TestKeyClashIsRejected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		o    Options
		want string
	}{
		{Options{}, ""},
		{Options{KeyStyle: KeyStyleSwoolefy}, ""},
		{Options{Keys: Keys{Dead: "dq:ready:{orders}"}}, "dq:ready:{orders}"},
		{Options{Keys: Keys{Dead: "dq:ready:{orders}:low"}}, "dq:ready:{orders}:low"},
		{Options{DeadPrefix: "dq:delay:"}, "dq:delay:{orders}"},
		{Options{KeyStyle: KeyStyleSwoolefy, Keys: Keys{Delay: "orders"}}, "orders"},
	} {
		d, err := Open("redis://127.0.0.1:1", Options{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = d.OpenPublisher(t.Context(), binding(func(b *core.Binding) { b.Options, b.Priority = c.o, core.PriorityLevels }))
		if setuperr.Is(err) != (c.want != "") || (err != nil && !strings.Contains(err.Error(), "key "+c.want+" ")) {
			t.Errorf("%+v: %v, want a clash on %q", c.o, err, c.want)
		}
		if err := d.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
