package workflows

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

// everyFeature has the queue and both stores on one server.
const everyFeature = `
transports: {redis: {url: %q}}
state: {transport: redis}
tracking: {transport: redis}
schedules: {fixed: {every: 1s, process: play, type: play.job}}
processes:
  play:
    transport: redis
    queue: play
    concurrency: 8
    idempotency: {ttl: 1h}
    rate_limit: {limit: 2000}
    concurrency_limit: {limit: 12}
    debounce: {wait: 50ms}
    retry: {type: fixed, max_attempts: 3, base_delay: 100ms, jitter: 0}
`

var playJob = consumer.Define[map[string]any]("play", "play.job")

func (s site) connect() *consumer.Client {
	return s.Connect([]transport.Transport{redis.Transport()}, consumer.WithLogger(slog.New(slog.DiscardHandler)))
}

// useEveryFeature submits a chain until it is stored, and tries to publish a job with each kind of key.
func useEveryFeature(ctx context.Context, client *consumer.Client, id string) (submitted bool) {
	retried := map[string]any{"do": []string{"RETRY", "SUCCESS"}}
	chain := consumer.Chain(playJob.Step("a", nil), playJob.Step("b", retried), playJob.Step("c", nil))
	for {
		if _, err := client.SubmitWorkflow(ctx, consumer.Workflow{ID: id, Steps: chain}); err == nil {
			break
		}
		if !wait.Sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	_, _ = client.Publish(ctx, "play", "play.job", nil, consumer.Meta("debounceKey", "k"))
	_, _ = client.Publish(ctx, "play", "play.job", nil, consumer.Meta("uniqueKey", "k"), consumer.Meta("uniqueUntil", "finished"))
	return true
}

func TestEverythingGoesOnThroughReshardings(t *testing.T) {
	t.Parallel()
	nodes := testredis.StartCluster(t, false)
	s := newSite(t, "play", fmt.Sprintf(everyFeature, nodes.URL()))
	hosts, client := []*e2e.Program{s.Work(), s.Work()}, s.connect()
	s.Command("schedules", "create", "tick", "--every=1s", "--process=play", "--type=play.job")

	var ids []string
	var loading sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	loading.Go(func() {
		for wait.Sleep(ctx, 50*time.Millisecond) {
			if id := fmt.Sprint("w", len(ids)); useEveryFeature(ctx, client, id) {
				ids = append(ids, id)
			}
		}
	})
	for round := range 20 {
		time.Sleep(time.Second)
		nodes.Reshard(time.Duration(round%3) * time.Second)
	}
	stop()
	loading.Wait()

	for _, id := range ids {
		limited, cancel := context.WithTimeout(t.Context(), patience)
		status, err := client.WaitWorkflow(limited, id)
		cancel()
		if err != nil || status.State != consumer.WorkflowSucceeded {
			t.Fatalf("%v: %+v\n%s", err, status, hosts[0].Stderr.Tail())
		}
	}
	for _, name := range []string{"fixed", "tick"} {
		now := time.Now().UTC().Format("20060102T150405Z")
		s.await("schedule "+name+" goes on", func() bool {
			return slices.ContainsFunc(s.RunIDs(), func(id string) bool {
				tick, isOwn := strings.CutPrefix(id, "sched_"+name+"_")
				return isOwn && tick > now
			})
		})
	}
	if dead := s.Stats().Dead; *dead > 0 {
		t.Errorf("%d dead letters", *dead)
	}
	for _, host := range hosts {
		if log := host.Stderr.String(); host.Exited() || strings.Contains(log, "non local key") {
			t.Errorf("a host has exited, or a script was aborted:\n%s", log)
		}
	}
	t.Log(len(ids), "workflows,", len(s.ReadLedger()), "runs")
}

func TestTheManualsACLDeniesNothingOnACluster(t *testing.T) {
	t.Parallel()
	nodes := testredis.StartCluster(t, false)
	rules := []any{"ACL", "SETUSER", "app", "+asking", "+cluster|slots"}
	rules = append(rules, "+client|id", "+client|unblock", "+scan", "+hscan", "+zscan", "+script|load", "+info") // the manual lists these as optional
	for _, rule := range slices.Concat(manualACL(t, "reference/redis.md", "consumer"), manualACL(t, "reference/redis.md", "state"), manualACL(t, "reference/redis.md", "tracking")) {
		rules = append(rules, strings.ReplaceAll(rule, "{orders}", "{play}"))
	}
	for _, node := range nodes.Nodes {
		testenv.Must(t, node.Client().Do(t.Context(), rules...).Err())
	}
	s := newSite(t, "play", fmt.Sprintf(everyFeature, strings.Replace(nodes.URL(), "//", "//app:secret@", 1)))
	s.Work()
	client := s.connect()
	for i := range 20 {
		useEveryFeature(t.Context(), client, fmt.Sprint("w", i))
	}
	s.awaitState("w19", consumer.WorkflowSucceeded)
	for _, node := range nodes.Nodes {
		for _, denied := range node.Client().ACLLog(t.Context(), 10).Val() {
			t.Errorf("%d calls were denied for %s", denied.Count, denied.Object)
		}
	}

	for _, node := range nodes.Nodes {
		connection := node.Client().Conn()
		testenv.Must(t, connection.AuthACL(t.Context(), "app", "secret").Err())
		_ = connection.DBSize(t.Context()) // denied
		testenv.Must(t, connection.Close())
	}
	s.wantOutput("the server has denied", "doctor")
}

// manualACL returns the rules that a page of the manual gives a user.
func manualACL(t *testing.T, page, user string) []string {
	text, err := os.ReadFile(filepath.Join("../../docs", page))
	testenv.Must(t, err)
	_, rest, found := strings.Cut(string(text), "ACL SETUSER "+user+" ")
	if !found {
		t.Fatalf("%s has no ACL for %s", page, user)
	}
	rules, _, _ := strings.Cut(rest, "```")
	return strings.Fields(rules)
}
