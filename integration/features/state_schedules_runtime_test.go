package features

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

const leapDay = "schedules: {leap: {cron: '0 0 29 2 *', process: play, type: play.job}}\n"

func quietSchedules() consumer.Option { return consumer.WithLogger(slog.New(slog.DiscardHandler)) }

// awaitTicks waits until the next n ticks of a schedule with every: 1s have run.
func awaitTicks(l *e2e.Lab, name string, from time.Time, n int) (ids []string) {
	l.T.Helper()
	for i := range n {
		ids = append(ids, schedule.Schedule{Name: name}.JobID(from.Add(time.Duration(i)*time.Second)))
	}
	l.AwaitSuccess(2*time.Minute, ids...)
	return ids
}

func TestRunTimeScheduleCommands(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newStateLab(t, b)
		l.Append(leapDay)
		cli := e2e.CLI{Lab: l, Binary: e2e.Worker}
		startHosts(l, 1)
		var status schedule.Status
		cli.Decode(&status, "schedules", "create", "c1", "--every=1s", "--missed=all", "--process=play", "--type=play.job", `--payload={"n":1}`, "--meta=tenantId=7")
		awaitTicks(l, "c1", status.NextRun, 2)
		cli.Command("schedules", "pause", "c1")
		cli.Command("schedules", "pause", "leap")
		cli.Command("schedules", "update", "c1", "--cron=@daily", "--timezone=Asia/Tokyo")
		l.AwaitSuccess(time.Minute, cli.Command("schedules", "run", "c1"))
		var listed []schedule.Status
		cli.Decode(&listed, "schedules", "ls", "--state=paused")
		if len(listed) != 2 || listed[1].Cron != "@daily" || listed[1].Every != "" ||
			listed[1].LastRun == nil || string(listed[1].Meta["tenantId"]) != `"7"` {
			t.Errorf("listed %+v", listed)
		}
		if out := cli.Command("schedules", "resume", "c1"); !strings.Contains(out, "active") || !strings.Contains(out, `{"n":1}`) {
			t.Errorf("resume printed %s", out)
		}
		for command, cause := range map[string]string{
			"create c1 --every=1s --process=play --type=t": "exists",
			"create c2 --every=1s --process=nope --type=t": "nope",
			"update c1 --cron=noon":                        "noon",
			"rm leap":                                      "in the config",
		} {
			if code, _, stderr := l.Run(e2e.Worker, strings.Fields("schedules "+command)...); code != 2 || !strings.Contains(stderr, cause) {
				t.Errorf("%s: exit %d: %s", command, code, stderr)
			}
		}
		cli.Command("schedules", "rm", "c1")
		cli.Decode(&listed, "schedules", "ls")
		if len(listed) != 1 {
			t.Errorf("after rm: %+v", listed)
		}
	})
}

func TestThreeHostsPublishEachRunTimeTickOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, store := newStateLab(t, b, "idempotency: {ttl: 1h}")
		client, err := consumer.LoadClient(l.ConfigFile, all.Transports(), quietSchedules())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		hosts, first := startHosts(l, 3), map[string]time.Time{}
		for i := range 10 {
			status, err := client.CreateSchedule(t.Context(), consumer.Schedule{
				Name: fmt.Sprint("c", i), Every: time.Second, Missed: "all", Process: "play", Type: "play.job",
			})
			if err != nil {
				t.Fatal(err)
			}
			first[status.Name] = status.NextRun
		}
		awaitTicks(l, "c0", first["c0"], 3)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + 2*time.Millisecond))) // aims the kill at the publish
		hosts[0].Kill()
		awaitTicks(l, "c0", time.Now(), 3)
		store.Pause()
		e2e.Eventually(t, time.Minute, "the outage", func() bool { return logged(hosts, "schedules.unavailable") > 0 })
		store.Resume()
		end := time.Now().Add(3 * time.Second)
		var ids []string
		for name, from := range first {
			ids = append(ids, awaitTicks(l, name, from, int(end.Sub(from)/time.Second))...)
		}
		// Only the killed host's batch, which holds one tick of each schedule, may have run again.
		ran := e2e.Results(l.ReadLedger(), "SUCCESS")
		repeated := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return ran[id] == 1 })
		t.Logf("%d ticks, %d ran twice", len(ids), len(repeated))
		if len(repeated) > len(first) {
			t.Errorf("ran more than once: %v", repeated)
		}
	})
}

func TestScheduleRoutes(t *testing.T) {
	t.Parallel()
	l, _ := newStateLab(t, e2e.NewPrivateRedis(t))
	l.Append(leapDay)
	client, err := consumer.LoadClient(l.ConfigFile, all.Transports(), quietSchedules())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	call := func(opts admin.HandlerOptions, route, body string, headers ...string) (int, string) {
		handler, err := admin.NewHandler(client, opts)
		if err != nil {
			t.Fatal(err)
		}
		method, path, _ := strings.Cut(route, " ")
		request, response := httptest.NewRequest(method, "http://localhost/api/v1/schedules"+path, strings.NewReader(body)), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+e2e.MadeToken())
		for pair := range slices.Chunk(append(headers, "Content-Type", "application/json"), 2) {
			request.Header.Set(pair[0], pair[1])
		}
		handler.ServeHTTP(response, request)
		text, _ := io.ReadAll(response.Body)
		return response.Code, string(text)
	}
	const daily = `"cron":"@daily","type":"play.job"`
	for _, c := range []struct {
		route, body string
		status      int
		want        string
	}{
		{"POST ", `{"name":"a",` + daily + `,"payload":{"n":12345678901234567890}}`, 201, `"payload":{"n":12345678901234567890}`},
		{"POST ", `{"name":"a",` + daily + `}`, 409, "exists"},
		{"PUT /b", `{"every":"1d","type":"play.job","meta":{"k":[1]}}`, 200, `"meta":{"k":[1]}`},
		{"POST /b/pause", "", 200, `"paused":true`},
		{"PUT /b", `{` + daily + `}`, 200, `"paused":true`},
		{"POST /b/run", "", 200, "job_id"},
		{"POST /leap/pause", "", 200, `"source":"config","paused":true`},
		{"POST /leap/resume", "", 200, `"paused":false`},
		{"GET ?limit=2", "", 200, `"next_cursor":"r1"`},
		{"GET ?state=paused&q=B", "", 200, `{"items":[{"name":"b"`},
		{"GET ?cursor=x", "", 400, "cursor"},
		{"PUT /leap", `{` + daily + `}`, 409, "in the config"},
		{"DELETE /leap", "", 409, "in the config"},
		{"PUT /c", `{"type":"play.job"}`, 400, "either cron or every"},
		{"PUT /c", `{"every":"soon","type":"play.job"}`, 400, "soon"},
		{"PUT /c%20d", `{` + daily + `}`, 400, "the name"},
		{"PUT /c", `{` + daily + `,"timezone":"Mars"}`, 400, "Mars"},
		{"PUT /c", `{` + daily + `,"process":"nope"}`, 404, "nope"},
		{"PUT /c", `{` + daily + `,"payload":7}`, 400, "payload"},
		{"PUT /c", `{` + daily + `,"meta":{"timeoutMs":"x"}}`, 400, "timeoutMs"},
		{"PUT /c", `{` + daily + `,"payload":["` + strings.Repeat("x", 17<<10) + `"]}`, 413, "limit is 16384"},
		{"GET /c", "", 404, "unknown schedule"},
		{"DELETE /b", "", 204, ""},
		{"POST /b/resume", "", 404, "unknown schedule"},
	} {
		if status, body := call(admin.HandlerOptions{}, c.route, c.body); status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%s %.100s: got %d %s, want %d with %s", c.route, c.body, status, body, c.status, c.want)
		}
	}
	for _, route := range []string{"POST ", "PUT /a", "DELETE /a", "POST /a/pause", "POST /a/resume", "POST /a/run"} {
		noToken, _ := call(admin.HandlerOptions{Token: "secret"}, route, "")
		readOnly, _ := call(admin.HandlerOptions{ReadOnly: true}, route, "")
		crossSite, _ := call(admin.HandlerOptions{}, route, "", "Origin", "http://other.example")
		if noToken != http.StatusUnauthorized || readOnly != http.StatusForbidden || crossSite != http.StatusForbidden {
			t.Errorf("%s: got %d, %d and %d", route, noToken, readOnly, crossSite)
		}
	}
}

func TestGoWorkerPublishesOnlyTheSchedulesOfItsQueues(t *testing.T) {
	t.Parallel()
	driver, err := redis.Open(testredis.Start(t).URL(), redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer driver.Close(context.Background())
	client := consumer.NewClient(driver, quietSchedules())
	defer client.Close()
	for _, queue := range []string{"theirs", "ours"} {
		if _, err := client.In(queue).SaveSchedule(t.Context(), consumer.Schedule{Name: queue, Every: time.Second, Type: "t", Payload: json.RawMessage(`[1]`)}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	worker := consumer.NewWorker(driver, "ours", quietSchedules())
	consumer.Handle(worker, "t", func(ctx context.Context, _ []int) error {
		if strings.HasPrefix(core.JobFrom(ctx).ID, "sched_ours_") {
			stop()
		}
		return nil
	})
	if err := worker.Run(ctx); err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("no tick has run: %v", err)
	}
	if page, err := client.Schedules(t.Context(), consumer.ScheduleQuery{}); err != nil || len(page.Schedules) != 2 || page.Schedules[0].LastRun != nil || page.Schedules[1].LastRun == nil {
		t.Errorf("got %+v, %v", page, err)
	}
	_, runErr := client.RunSchedule(t.Context(), "theirs")
	if err := errors.Join(runErr, client.PauseSchedule(t.Context(), "ours"), client.ResumeSchedule(t.Context(), "ours"), client.DeleteSchedule(t.Context(), "ours")); err != nil {
		t.Error(err)
	}
	if _, err := client.Schedule(t.Context(), "ours"); !errors.Is(err, consumer.ErrUnknownSchedule) {
		t.Errorf("after the delete: %v", err)
	}
}
