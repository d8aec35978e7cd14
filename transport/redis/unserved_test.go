package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
)

// unserved completes a search, and returns its result as sorted "queue=jobs" and the number of calls.
func unserved(t *testing.T, d *Driver, known ...core.Binding) (result string, calls int) {
	t.Helper()
	for calls = 1; ; calls++ {
		found, searching, err := d.UnservedQueues(t.Context(), append(known, binding()))
		if err != nil {
			t.Fatal(err)
		}
		if searching {
			continue
		}
		var lines []string
		for _, q := range found {
			lines = append(lines, fmt.Sprintf("%s=%d", q.Queue, q.Jobs))
		}
		slices.Sort(lines)
		return strings.Join(lines, " "), calls
	}
}

func TestQueuesWithDueJobsAndNoWorkerAreFound(t *testing.T) {
	t.Parallel()
	w, ctx := newFixture(t), t.Context()
	w.raw.LPush(ctx, "dq:ready:{ordrs}", jobs(20)...)
	w.raw.LPush(ctx, "dq:ready:{ordrs}:high", job("a"))
	w.raw.ZAdd(ctx, "dq:delay:{due}", z(1e12, job("b")), z(1e14, job("c")))
	w.raw.ZAdd(ctx, "dq:delay:{later}", z(1e14, job("d")))
	w.raw.Set(ctx, "dq:ready:{text}", "no list", 0)
	for _, list := range []string{
		"dq:ready:{orders}", "dq:ready:{orders}:low", "dq:ready:{known}", "dq:ready:{served}", "dq:ready:{custom}", "dq:ready:plain",
		"shop:ready:{mail}", "celery", "queue:default", "laravel_database_queues:default",
	} {
		w.raw.LPush(ctx, list, job("e"))
	}
	w.open(Options{}, onQueue("served"))
	custom := binding(func(b *core.Binding) { b.Options = Options{Keys: Keys{Ready: "dq:ready:{custom}"}} })
	d := w.driver(Options{})
	expect := func(d *Driver, want string, known ...core.Binding) {
		t.Helper()
		got, _ := unserved(t, d, append(known, binding(onQueue("known")), custom)...)
		if got != want {
			t.Errorf("found %q, want %q", got, want)
		}
	}
	expect(d, "due=1 ordrs=21")
	expect(w.driver(Options{}), "due=1 mail=1 ordrs=21 plain=1",
		binding(func(b *core.Binding) { b.Options = Options{KeyStyle: KeyStylePlain} }),
		binding(func(b *core.Binding) { b.Options = Options{Prefix: "shop"} }))

	w.raw.Del(ctx, "dq:delay:{due}")
	expect(d, "ordrs=21")
	expect(d, "", binding(onQueue("ordrs")))
}

func TestSearchAmongManyKeysIsSpreadOverCallsAndThenRests(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	// One script for all keys would block a busy server for longer than the client waits.
	const fill = `for i = 1, ARGV[2] do redis.call('SET', 'cache:' .. ARGV[1] .. ':' .. i, '') end return 1`
	for page := range 2 * scanPages {
		if err := w.raw.Eval(t.Context(), fill, nil, page, scanPageSize).Err(); err != nil {
			t.Fatal(err)
		}
	}
	w.raw.LPush(t.Context(), "dq:ready:{ordrs}", jobs(20)...)
	d := w.driver(Options{})
	got, calls := unserved(t, d)
	if got != "ordrs=20" || calls < 2 {
		t.Errorf("found %q in %d calls", got, calls)
	}
	w.raw.ConfigResetStat(t.Context())
	got, _ = unserved(t, d)
	commands := w.raw.Info(t.Context(), "commandstats").Val()
	if got != "ordrs=20" || strings.Contains(commands, "cmdstat_scan") {
		t.Errorf("then found %q with:\n%s", got, commands)
	}
}

func TestSearchCoversEveryNodeOfACluster(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newClusterFixture(t, false)
	for _, name := range []string{"a", "b", "c", "d"} {
		w.client.LPush(t.Context(), "dq:ready:{"+name+"}", job(name))
	}
	got, _ := unserved(t, w.driver(Options{}))
	if got != "a=1 b=1 c=1 d=1" {
		t.Errorf("found %q", got)
	}
}

func TestSearchStaysWithinTheACL(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), "dq:ready:{ordrs}", jobs(2)...)
	w.raw.ZAdd(t.Context(), "dq:delay:{ordrs}", z(1e12, job("due")))
	open := func(role string, rules ...string) *Driver {
		grant(t, w.raw, role, append(documentedACL(t, role), rules...)...)
		d, err := Open(as(role, w.server), Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close(context.Background()) })
		return d
	}
	_, _, err := open("consumer").UnservedQueues(t.Context(), []core.Binding{binding()})
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without SCAN: %v", err)
	}
	got, _ := unserved(t, open("operator"))
	if got != "" {
		t.Errorf("found %q in keys of other users", got)
	}
	for role, rules := range map[string][]string{"operator": {"%R~dq:*"}, "consumer": {"%R~dq:*", "+scan"}} {
		got, _ = unserved(t, open(role, rules...))
		if got != "ordrs=3" {
			t.Errorf("%s found %q", role, got)
		}
	}
	checkNothingDenied(t, w.raw)
}
