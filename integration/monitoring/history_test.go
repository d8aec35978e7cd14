package monitoring

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/behind"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

func newHistoryLab(t *testing.T, b e2e.Broker) e2e.CLI {
	l := e2e.NewAdmin(t, e2e.LongSessions(b))
	// A loaded machine must not cause repeats.
	l.Configure(strings.NewReplacer("lease: 2s", "lease: 1m", "handler_timeout: 2s", "handler_timeout: 1m").Replace(l.ReadConfig()))
	return e2e.CLI{Lab: l, Binary: e2e.Worker}
}

func addStore(l e2e.CLI, url string) {
	l.Edit("transports:\n", fmt.Sprintf("state: {transport: store}\ntransports:\n  store: {url: %q}\n", url))
}

func payload(text string) func(int) string { return func(int) string { return text } }

func get[T any](t *testing.T, p *e2e.Program, path string) (body T) {
	t.Helper()
	status, text := e2e.Get(p.AdminAddr(), "/api/v1"+path)
	if err := json.Unmarshal([]byte(text), &body); status != http.StatusOK || err != nil {
		t.Fatalf("GET %s: %d %s, %v", path, status, text, err)
	}
	return body
}

type stats struct {
	Scope     string
	Reason    string `json:"scope_reason"`
	Processes []consumer.QueueOverview
}

func counts(f history.Figures) string {
	return fmt.Sprintf("%d completed, %d discarded, %d dead, %d failed", f.Completed, f.Discarded, f.Dead, f.Failed)
}

func TestThreeHostsCountEachJobOnceAndSurviveARestart(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, store := newHistoryLab(t, b), testredis.Start(t, "--appendonly", "yes")
		addStore(l, store.URL())
		l.Push("play", "play.mail", 0, 300, payload(`{"ms":20}`))
		l.Push("play", "play.flaky", 300, 20, payload(`{"do":["RETRY","DISCARD"]}`))
		l.Push("play", "play.\u202ebad", 320, 10, payload(`{"do":["FAIL"]}`))
		plain := l.ReadConfig()
		l.Extend("isolation: os")
		hosts := []*e2e.Program{l.Work()}
		e2e.Eventually(t, limit, "a child runs jobs", func() bool { return len(l.ReadLedger()) > 0 })
		l.Configure(plain)
		hosts = append(hosts, l.Work(), l.Work())
		for _, host := range hosts {
			e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
		}
		l.Push("play", "play.mail", 330, 300, payload(`{"ms":20}`))
		e2e.Eventually(t, limit, "all runs and a backlog sample", func() bool {
			return len(l.ReadLedger()) >= 650 && len(e2e.Keys(t, store.Client(), "*:sampled")) > 0
		})
		for _, host := range hosts {
			host.Stop(limit)
		}
		store.Stop()
		store.Restart()

		runs := map[string]int64{}
		for _, run := range l.ReadLedger() {
			runs[run.Result]++
		}
		want := counts(history.Figures{Completed: runs["SUCCESS"], Discarded: runs["DISCARD"], Dead: runs["FAIL"], Failed: runs["FAIL"] + runs["RETRY"]})
		serve := l.Start(e2e.Worker, nil, "serve")
		for _, span := range []string{"1h", "1d", "1w"} {
			h := get[history.Timeline](t, serve, "/history?by_type=true&process_points=true&range="+span)
			if got := counts(h.Total); got != want || h.Scope != "fleet" || len(h.Types) != 3 || h.Types[0].Type != "play.mail" || len(h.Processes[0].Points) != len(h.Points) {
				t.Errorf("%s: %s, want %s; scope %s, types %+v", span, got, want, h.Scope, h.Types)
			}
		}
		var mail history.Timeline
		l.Decode(&mail, "history", "--process=play", "--type=play.mail")
		if mail.Total.Completed != runs["SUCCESS"] || mail.Total.Failed != 0 || mail.Total.RunP95Seconds == nil {
			t.Errorf("one type: %+v", mail.Total)
		}
		text := l.Command("history")
		t.Log("\n" + text)
		if !strings.Contains(text, `play.\u202ebad`) || !strings.Contains(text, "finished/s") {
			t.Error("the table lacks an escaped type or the trends")
		}
	})
}

func TestLiveNumbersCoverTheFleet(t *testing.T) {
	t.Parallel()
	l, store := newHistoryLab(t, e2e.NewRedis(testredis.Start(t))), testredis.Start(t)
	addStore(l, store.URL())
	l.Push("play", "play.job", 0, 10_000, payload(`{"ms":100}`))
	worker, serve := l.Work(), l.Start(e2e.Worker, nil, "serve")
	e2e.Eventually(t, limit, "serve has a rate, a run time and a backlog", func() bool {
		s, points := get[stats](t, serve, "/stats"), get[history.Timeline](t, serve, "/history?range=5m").Points
		p, last := s.Processes[0], points[len(points)-1]
		return s.Scope == "fleet" && p.Scope == "fleet" && *p.Rate > 0 && p.RunSeconds != nil && last.Rate > 0 && last.Ready != nil && *last.Ready > 0
	})
	text := l.Command("stats")
	t.Log("\n" + text)
	if !strings.Contains(text, "fleet") {
		t.Error("stats does not name the scope")
	}

	client, err := consumer.LoadClient(l.ConfigFile, []transport.Transport{redis.Transport()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if all, err := client.Overview(t.Context()); err != nil || len(all) != 1 || all[0].Scope != "fleet" || *all[0].Ready == 0 {
		t.Errorf("Overview: %+v, %v", all, err)
	}
	if h, err := behind.History(t.Context(), client, history.Query{}); err != nil || h.Total.Completed == 0 {
		t.Errorf("History: %+v, %v", h.Total, err)
	}
	if _, err := behind.History(t.Context(), client, history.Query{Range: "2h"}); !errors.Is(err, consumer.ErrInvalid) {
		t.Errorf("a wrong range: %v", err)
	}

	store.Kill()
	e2e.Eventually(t, limit, "the host falls back to its own rate", func() bool {
		s := get[stats](t, worker, "/stats")
		return s.Scope == "host" && s.Reason != "" && s.Processes[0].Scope == "host" && *s.Processes[0].Rate > 0
	})
	if code, _, stderr := l.Run(e2e.Worker, "history"); code != 69 {
		t.Errorf("history without its store: exit code %d, %s", code, stderr)
	}
}

func TestWithoutAStoreTheHistoryCoversOneHost(t *testing.T) {
	t.Parallel()
	l := newHistoryLab(t, e2e.NewRedis(testredis.Start(t)))
	l.Push("play", "play.job", 0, 20, payload(`{}`))
	host := l.Work()
	e2e.Eventually(t, limit, "the jobs are counted", func() bool {
		h := get[history.Timeline](t, host, "/history")
		return h.Scope == "host" && h.Total.Completed == 20
	})
	if s := get[stats](t, host, "/stats"); s.Scope != "host" {
		t.Errorf("stats have the scope %q", s.Scope)
	}
	for query, want := range map[string]int{"range=2h": 422, "process=nope": 404, "typo=1": 422, "by_type=maybe": 422} {
		if status, body := e2e.Get(host.AdminAddr(), "/api/v1/history?"+query); status != want {
			t.Errorf("%s: %d %s", query, status, body)
		}
	}
	for flag, want := range map[string]int{"--range=1d": 78, "--range=2h": 2, "--process=nope": 2, "--process=": 2} {
		if code, _, stderr := l.Run(e2e.Worker, "history", flag); code != want || stderr == "" {
			t.Errorf("%s: exit code %d, %s", flag, code, stderr)
		}
	}
}

func TestStatsAndBacklogAgreeWithTracking(t *testing.T) {
	t.Parallel()
	l := newHistoryLab(t, e2e.NewRedis(testredis.Start(t)))
	l.Edit("base_delay: 100ms", "base_delay: 1h, max_delay: 1h")
	l.Append("state: {transport: redis}\ntracking: {transport: redis}\n")
	l.Command("jobs", "cancel", l.Publish("--delay=1h"))
	l.Publish("--delay=1h")
	failing := l.Push("play", "play.job", 0, 1, payload(`{"do":["RETRY"]}`))
	host := l.Work()
	l.AwaitState("failed", failing...)
	e2e.Eventually(t, limit, "two jobs are delayed, one of them retrying", func() bool {
		var all []consumer.QueueOverview
		l.Decode(&all, "stats")
		points := get[history.Timeline](t, host, "/history?range=5m").Points
		sampled := points[len(points)-1].Delayed
		return *all[0].Delayed == 2 && all[0].Retrying != nil && *all[0].Retrying == 1 && sampled != nil && *sampled == 2
	})
}

func TestHistoryNeedsTheToken(t *testing.T) {
	t.Parallel()
	l := newHistoryLab(t, e2e.NewRedis(testredis.Start(t)))
	l.Edit(`admin: {`, `admin: {token: a-token-for-this-test-only, `)
	if status, body := e2e.Get(l.Work().AdminAddr(), "/api/v1/history"); status != http.StatusUnauthorized {
		t.Errorf("%d %s", status, body)
	}
}

func TestCountsWaitForMissingPermissions(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, store := newHistoryLab(t, e2e.NewRedis(testredis.Start(t))), testredis.Start(t)
	grant := func(rules ...any) {
		if err := store.Client().Do(t.Context(), append([]any{"ACL", "SETUSER", "state"}, rules...)...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	grant("on", ">secret", "~consumer:state:*", "+@all")
	addStore(l, "redis://state:secret@"+store.Addr)
	host := l.Work()
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
	grant("-@hash")
	l.AwaitSuccess(limit, l.Push("play", "play.job", 0, 200, payload(`{"ms":200}`))...) // lasts for several flushes
	if n := len(host.Outages("fleet.unavailable")); n != 1 {
		t.Errorf("the missing permission was logged %d times", n)
	}
	if s := get[stats](t, host, "/stats"); s.Scope != "host" || s.Reason == "" {
		t.Errorf("stats: %+v", s)
	}
	grant("+@all")
	e2e.Eventually(t, limit, "the jobs are counted", func() bool { return get[history.Timeline](t, host, "/history").Total.Completed == 200 })
}
