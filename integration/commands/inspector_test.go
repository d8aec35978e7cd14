package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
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
	if err := deadletter.Select(ctx, store, deadletter.Filter{Reason: "failed"}, func(*deadletter.Entry) error { seen++; return nil }); err != nil || seen != 10 {
		t.Errorf("%d dead letters seen, %v", seen, err)
	}
	report, err := inspector.Replay(ctx, "play", "play", deadletter.Filter{Limit: 3}, deadletter.ReplayOptions{})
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

func TestTheInspectorReplaysJobsInTheFormOfTheirProcess(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisLab(t, strings.NewReplacer("REPLICAS", "1", "queue: play", "queue: play\n    format: delayqueue").Replace(e2e.PlayConfig))
	l.Client.LPush(t.Context(), "job:dead:{play}", `{"job":{"id":"d","topic":"play.job","payload":{},"attempt":3,"max_retry":5,"born_at":1},"error":"x","at":1}`)
	inspector, err := cli.OpenInspector(l.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	defer inspector.Close()
	if report, err := inspector.Replay(t.Context(), "play", "play", deadletter.Filter{}, deadletter.ReplayOptions{}); err != nil || report.Replayed != 1 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	if got := l.Client.LIndex(t.Context(), "dq:ready:{play}", 0).Val(); !strings.HasPrefix(got, `{"id":"d","topic":"play.job","payload":{},"attempt":0,`) {
		t.Errorf("the job became %s", got)
	}
}
