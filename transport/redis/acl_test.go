package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// documentedACL returns the rules of a user's ACL SETUSER line in the manual.
func documentedACL(t *testing.T, user string) []string {
	t.Helper()
	doc, err := os.ReadFile("../../docs/reference/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(doc), "ACL SETUSER "+user+" ")
	line, _, ended := strings.Cut(after, "```")
	if !found || !ended {
		t.Fatalf("the manual has no line ACL SETUSER %s", user)
	}
	return strings.Fields(line)
}

// grant adds ACL rules to a user.
func grant(t *testing.T, raw *goredis.Client, user string, rules ...string) {
	t.Helper()
	args := []any{"ACL", "SETUSER", user}
	for _, rule := range rules {
		args = append(args, rule)
	}
	if err := raw.Do(context.Background(), args...).Err(); err != nil {
		t.Fatalf("grant %s: %v", rules, err)
	}
}

// as is the server's URL for a user with the documented password.
func as(user string, s *testredis.Server) string { return "redis://" + user + ":secret@" + s.Addr }

// kitUser creates a user with the consumer and operator ACLs on the kit's queues, and returns the
// URL's userinfo. The kit also replays dead letters.
func kitUser(t *testing.T, raw *goredis.Client) string {
	t.Helper()
	for _, role := range []string{"consumer", "operator"} {
		rules := documentedACL(t, role)
		for i, rule := range rules {
			rules[i] = strings.ReplaceAll(rule, "{orders}", "{q*}")
		}
		grant(t, raw, "kit", rules...)
	}
	grant(t, raw, "kit", "+xadd", "+xread") // for keyed queues
	grant(t, raw, "kit", "+client|setname", "+client|id", "+client|unblock", "+scan", "+script|load", "+lmove")
	return "kit:secret@"
}

// checkNothingDenied fails if ACL LOG has a denial of a required command.
func checkNothingDenied(t *testing.T, raw *goredis.Client) {
	t.Helper()
	entries, err := raw.Do(context.Background(), "ACL", "LOG").Slice()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if text := fmt.Sprint(e); !strings.Contains(text, "client|tracking") && !strings.Contains(text, "info") {
			t.Errorf("the server refused: %s", text)
		}
	}
}

func TestARunningWorkerSaysHowToEndADenialInAScript(t *testing.T) {
	t.Parallel()
	server := testredis.StartKind(t, testredis.Redis)
	raw := server.Client()
	grant(t, raw, "worker", documentedACL(t, "consumer")...)
	d, err := Open(as("worker", server), quick)
	testenv.Must(t, err)
	defer d.Close(context.Background())
	source, err := d.OpenSource(t.Context(), binding(), &recorder{})
	testenv.Must(t, err)
	defer source.Close(context.Background())
	grant(t, raw, "worker", "-zscore")
	_, err = source.Receive(t.Context(), 1)
	if err == nil || setuperr.Is(err) || !strings.Contains(err.Error(), "the ACL of its role") {
		t.Errorf("got %v, want an outage with its remedy", err)
	}
	grant(t, raw, "worker", "+zscore")
}

func TestMissingPermissionIsNamedAtStart(t *testing.T) {
	t.Parallel()
	for _, kind := range []testredis.Kind{testredis.Redis, testredis.Redis8, testredis.Valkey} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			checkEachDenialIsNamed(t, testredis.StartKind(t, kind))
		})
	}
}

func checkEachDenialIsNamed(t *testing.T, server *testredis.Server) {
	raw := server.Client()
	rules := documentedACL(t, "consumer")
	b := binding(func(b *core.Binding) { b.Priority = core.PriorityLevels })
	open := func(user string, rules ...string) error {
		grant(t, raw, user, rules...)
		raw.ScriptFlush(t.Context()) // forces EVAL
		d, err := Open(as(user, server), quick)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close(context.Background())
		source, err := d.OpenSource(t.Context(), b, &recorder{})
		if err == nil {
			source.Close(context.Background())
		}
		return err
	}
	if err := open("whole", rules...); err != nil {
		t.Fatal(err)
	}
	onlyForState := []string{"+hgetall", "+hlen"}
	missing := map[string]string{} // expected error text by ACL rule
	for _, rule := range rules {
		switch {
		case rule == "+evalsha" || rule == "+eval": // No script runs, so the error has all rules.
			missing[rule] = " " + rule + " "
		case strings.HasPrefix(rule, "+") && !slices.Contains(onlyForState, rule):
			missing[rule] = "<user name> " + rule + "`"
		case rule == "~job:dead:{orders}*":
			missing[rule] = "<user name> ~job:dead:{orders}`"
		case rule == "~dq:*:{orders}*":
			missing[rule] = " ~dq:consumers:{orders} "
		}
	}
	number := 0
	for rule, name := range missing {
		number++
		rest := slices.DeleteFunc(slices.Clone(rules), func(r string) bool { return r == rule })
		err := open(fmt.Sprintf("user%d", number), rest...)
		if _, setup := errors.AsType[*core.SetupError](err); !setup || !strings.Contains(strings.ToLower(err.Error()), name) {
			t.Errorf("without %s: %v", rule, err)
		}
	}
}

func TestTheACLInAWorkersRefusalSuffices(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	raw := server.Client()
	grant(t, raw, "new", "on", ">secret")
	d, err := Open(as("new", server), quick)
	testenv.Must(t, err)
	defer d.Close(context.Background())
	b := binding(func(b *core.Binding) {
		b.Queue = "orders [eu]*"
		b.Priority = core.PriorityLevels
	})
	_, err = d.OpenSource(t.Context(), b, &recorder{})
	_, rules, hasRules := strings.Cut(fmt.Sprint(err), "ACL SETUSER <user name> ")
	if !setuperr.Is(err) || !hasRules {
		t.Fatalf("got %v", err)
	}
	grant(t, raw, "new", strings.Fields(strings.TrimSuffix(rules, "`"))...)
	source, err := d.OpenSource(t.Context(), b, &recorder{})
	testenv.Must(t, err)
	testenv.Must(t, source.Close(context.Background()))
}

func TestDocumentedPublisherACL(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	raw := server.Client()
	grant(t, raw, "publisher", documentedACL(t, "publisher")...)
	d, err := Open(as("publisher", server), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close(context.Background())
	b := binding(func(b *core.Binding) { b.Priority = core.PriorityLevels })
	p, err := d.OpenPublisher(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	errs := p.Publish(t.Context(), []core.Message{
		{Body: []byte("a")}, {Body: []byte("b"), Priority: core.PriorityHigh}, {Body: []byte("c"), Delay: time.Hour},
	})
	if errs != nil {
		t.Fatal(errs)
	}
	if stats, err := d.Inspect(t.Context(), b); !setuperr.Is(err) {
		t.Errorf("a publisher reads counts: %+v, %v", stats, err)
	}
	grant(t, raw, "publisher", "-lpush")
	errs = p.Publish(t.Context(), []core.Message{{Body: []byte("a")}})
	if errs == nil || !setuperr.Is(errs[0]) || !strings.Contains(errs[0].Error(), "lpush") {
		t.Errorf("without LPUSH: %v", errs)
	}
}

func TestDocumentedOperatorACL(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	raw := server.Client()
	grant(t, raw, "operator", documentedACL(t, "operator")...)
	d, err := Open(as("operator", server), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close(context.Background())
	b, ctx := binding(func(b *core.Binding) { b.Priority = core.PriorityLevels }), t.Context()
	for i := range 3 {
		raw.LPush(ctx, "job:dead:{orders}", fmt.Sprintf(`{"job":{"v":1,"jobId":"j%d","jobType":"x","payload":{}},"error":"e","at":1,"reason":"failed"}`, i))
	}
	store, err := d.OpenDeadLetters(ctx, b)
	if err != nil {
		t.Fatal(err)
	}
	port, err := d.OpenPublisher(ctx, b)
	if err != nil {
		t.Fatal(err)
	}
	report, err := deadops.Replay(ctx, store, port, deadletter.Filter{ID: "j1"}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != 1 {
		t.Errorf("replay: %+v, %v", report, err)
	}
	purged, err := deadops.Purge(ctx, store, deadletter.Filter{ID: "j0"}, deadops.PurgeOptions{})
	if err != nil {
		t.Errorf("purge: %+v, %v", purged, err)
	}
	if err := d.PauseQueue(ctx, b, true); err != nil {
		t.Errorf("pause: %v", err)
	}
	stats, err := d.Inspect(ctx, b)
	if err != nil || *stats.Ready != 1 || *stats.Dead != 1 || !*stats.Paused {
		t.Errorf("counts: %+v, %v", stats, err)
	}
}

func TestDocumentedSentinelACL(t *testing.T) {
	t.Parallel()
	sentinels := testredis.StartSentinel(t)
	for _, s := range sentinels.Sentinels {
		raw := s.Client()
		grant(t, raw, "watcher", "on", ">secret", "resetchannels", "allchannels", "+subscribe", "+sentinel|get-master-addr-by-name", "+sentinel|sentinels")
		grant(t, raw, "stranger", "on", ">secret")
	}
	inspect := func(login string) error {
		d, err := Open(sentinels.URL()+login, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close(context.Background())
		_, err = d.Inspect(t.Context(), binding())
		return err
	}
	if err := inspect("&sentinel_username=watcher&sentinel_password=secret"); err != nil {
		t.Error(err)
	}
	for _, s := range sentinels.Sentinels {
		if entries, err := s.Client().Do(t.Context(), "ACL", "LOG").Slice(); err != nil || len(entries) > 0 {
			t.Errorf("a sentinel refused %v, %v", entries, err)
		}
	}
	for _, user := range []string{"watcher&sentinel_password=canary", "stranger&sentinel_password=secret"} {
		err := inspect("&sentinel_username=" + user)
		if !setuperr.Is(err) || !strings.Contains(err.Error(), "; correct sentinel_username= and sentinel_password= in the URL") || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v", user, err)
		}
	}
}

func TestVolatileEvictionPolicyIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]int{"noeviction": 0, "volatile-ttl": 1} {
		w := newFixture(t, "--maxmemory-policy", policy)
		var log bytes.Buffer
		d := w.driver(quick)
		for range 2 {
			b := binding(func(b *core.Binding) { b.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
			source, err := d.OpenSource(t.Context(), b, &recorder{})
			if err != nil {
				t.Fatal(err)
			}
			if err := source.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Count(log.String(), "policy="+policy); got != want {
			t.Errorf("%s: %d warnings: %s", policy, got, &log)
		}
	}
}
