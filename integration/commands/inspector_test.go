package commands

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/all"
)

func TestTheInspectorShowsInGoWhatTheCommandLineShows(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Push("play", "play.job", 0, 30, func(i int) string {
		if i < 10 {
			return `{"do":["FAIL"]}`
		}
		return "{}"
	})
	p := l.Start(e2e.Worker, nil, "run", "--all")
	l.AwaitEmpty("play", 10*time.Second)

	inspector, err := cli.OpenInspector(l.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	defer inspector.Close()
	ctx := t.Context()
	if err := inspector.Pause(ctx, "play"); err != nil {
		t.Fatal(err)
	}
	l.Push("play", "play.later", 0, 5, func(int) string { return "{}" })
	stats, err := inspector.Stats(ctx, "play")
	if err != nil || *stats.Dead != 10 || !*stats.Paused {
		t.Errorf("stats %+v, %v", stats, err)
	}
	store, err := inspector.DeadLetters(ctx, "play")
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	if err := deadops.Select(ctx, store, deadletter.Filter{Reason: "failed"}, func(*deadletter.Entry) error { seen++; return nil }); err != nil || seen != 10 {
		t.Errorf("%d dead letters seen, %v", seen, err)
	}
	report, err := replayInGo(t, l.ConfigFile, deadletter.Filter{Limit: 3})
	if err != nil || report.Replayed != 3 {
		t.Errorf("replay: %+v, %v", report, err)
	}
	if specs := inspector.Processes(); len(specs) != 1 || specs[0].Name != "play" || specs[0].Concurrency != 8 {
		t.Errorf("processes: %+v", specs)
	}
	if err := inspector.Resume(ctx, "play"); err != nil {
		t.Fatal(err)
	}
	e2e.Eventually(t, 10*time.Second, "the replayed jobs have failed again", func() bool {
		h := l.Contents("play")
		return h.Waiting() == 0 && len(h.Dead) == 10
	})
	p.Stop(10 * time.Second)
}

func TestTheInspectorKnowsTheRecordsOfJobs(t *testing.T) {
	t.Parallel()
	l, ctx := e2e.NewRedisPlay(t, "1"), t.Context()
	l.Append("tracking: {transport: redis}\n")
	command := func(args ...string) string {
		t.Helper()
		code, stdout, stderr := l.Run(e2e.Stock, args...)
		if code != 0 {
			t.Fatalf("%v: exit %d: %s", args, code, stderr)
		}
		return strings.TrimSpace(stdout)
	}
	inspector, err := cli.OpenInspector(l.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	defer inspector.Close()

	ids := strings.Fields(command("publish", "--process=play", "--type=play.job", `--payload={"do":["FAIL"]}`, "--count=3"))
	command("jobs", "cancel", ids[0])
	command("jobs", "cancel", ids[1])
	stats, err := inspector.Stats(ctx, "play")
	if err != nil {
		t.Fatal(err)
	}
	printed := command("stats", "-o", "json")
	if *stats.Ready != 1 || !regexp.MustCompile(`"ready": ?1,`).MatchString(printed) {
		t.Errorf("the Inspector counts %d ready jobs, want 1 as in %s", *stats.Ready, printed)
	}

	worker := l.Start(e2e.Worker, nil, "run", "--all")
	l.AwaitEmpty("play", 10*time.Second)
	worker.Stop(10 * time.Second)
	report, err := replayInGo(t, l.ConfigFile, deadletter.Filter{})
	if err != nil || report.Replayed != 1 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	record := command("jobs", "show", ids[2], "-o", "json")
	if !regexp.MustCompile(`"state": ?"inactive"`).MatchString(record) {
		t.Errorf("after the replay the record is %s", record)
	}
}

func TestAClientReplaysJobsInTheFormOfTheirProcess(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisLab(t, strings.NewReplacer("REPLICAS", "1", "queue: play", "queue: play\n    format: delayqueue").Replace(e2e.PlayConfig))
	l.Client.LPush(t.Context(), "job:dead:{play}", `{"job":{"id":"d","topic":"play.job","payload":{},"attempt":3,"max_retry":5,"born_at":1},"error":"x","at":1}`)
	if report, err := replayInGo(t, l.ConfigFile, deadletter.Filter{}); err != nil || report.Replayed != 1 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	if got := l.Client.LIndex(t.Context(), "dq:ready:{play}", 0).Val(); !strings.HasPrefix(got, `{"id":"d","topic":"play.job","payload":{},"attempt":0,`) {
		t.Errorf("the job became %s", got)
	}
}

func replayInGo(t *testing.T, configFile string, filter deadletter.Filter) (deadletter.Report, error) {
	client, err := consumer.LoadClient(configFile, all.Transports())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return client.ReplayDeadLetters(t.Context(), "play", filter, consumer.ReplayOptions{})
}
