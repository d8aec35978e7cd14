package commands

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

const indexed = "tracking: {transport: store, index: [payload.orderId], max_value_size: 1KiB}\n"

// publishOrders adds four jobs. Two are order 4711, as Go and as Python write it.
func (l *bulkLab) publishOrders(members string, options ...consumer.PublishOption) {
	l.T.Helper()
	for prefix, order := range map[string]struct{ id, tenant string }{
		"go": {`4711`, "acme"}, "python": {` "4711"`, "acme-eu"}, "longer": {`47110`, "acme"}, "other": {`1,"total":4711`, "Acme, Inc"},
	} {
		l.publish(prefix, 1, `{`+members+`"orderId":`+order.id+`}`, append(slices.Clone(options), consumer.Meta("tenant", order.tenant))...)
	}
}

func TestWhereSelectsJobsExactly(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), indexed+adminSection)
	l.publishOrders("", consumer.Delay(time.Hour))
	l.publish("large", 1, `{"orderId":4711,"note":"`+strings.Repeat("x", 2000)+`"}`, consumer.Delay(time.Hour))
	a := api{t, l.StartPlay().AdminAddr()}

	l.Expect("jobs ls --where payload.orderId=4711", 0, "go0", "python0", "1 job could not be compared")
	l.Expect("jobs cancel --where payload.orderId=4711 --dry-run", 0, "2 jobs (2 delayed) would be cancelled, 1 skipped", "not stored")
	l.Expect("jobs cancel --where= --process=play --yes", 2, "not a condition")
	l.Expect("jobs cancel --where payload.orderId= --yes", 2, "is empty")
	l.Expect("jobs cancel other0 --where payload.orderId=4711 --yes", 0, "0 jobs cancelled, 1 skipped")
	l.Expect("jobs cancel --where payload.orderId=4711 --where meta.tenant=acme --yes", 0, "1 job cancelled", `"where":"payload.orderId=…, meta.tenant=…"`)
	l.AwaitCount("play", tracking.StateDiscarded, 1)

	if body := a.call("GET /jobs?where=payload.orderId=4711&where=meta.tenant=acme-eu", "", 200, "python0"); strings.Count(body, `"id"`) != 1 {
		t.Errorf("got %s", body)
	}
	a.call("GET /jobs?where=meta.tenant=Acme,+Inc", "", 200, "other0")
	a.call("GET /jobs?where=payload.orderId=2", "", 200, `{"items":[],"unchecked":1}`)
	a.call("GET /jobs?state=ready", "", 200, `"items":[]`)
	a.call("GET /jobs?state=inactive", "", 200, `"items":[]`)
	a.call("GET /jobs?where=orderId=1", "", 400, "not a field")
	a.call("POST /job-actions/cancel", `{"where":[],"all":true}`, 422, "where")
	a.call("POST /job-actions/cancel", `{"where":[""],"all":true}`, 400, "not a condition")
	a.call("POST /job-actions/cancel", `{"where":["meta.tenant=acme"]}`, 200, `"done":1,"skipped":0`)
	report, err := l.API.RemoveJobs(t.Context(), tracking.Selection{Where: "payload.orderId=4711"}, everything)
	if err != nil || report.Done != 3 || report.Skipped != 0 || report.Failed != 0 {
		t.Errorf("got %+v, %v; want 3 done, with the large job", report, err)
	}

	l.Edit("[payload.orderId]", "[orderId]")
	l.Expect("jobs ls", 78, "tracking.index", "not a field")
}

func TestWhereSelectsDeadLettersExactly(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), tracked+adminSection)
		l.publishOrders(`"do":["FAIL"],`)
		a := api{t, l.StartPlay().AdminAddr()}
		ids := func(fields string) (ids []string) {
			for entry, err := range l.API.DeadLetters(t.Context(), "play", deadletter.Filter{Fields: fields}) {
				testenv.Must(l.T, err)
				ids = append(ids, entry.ID)
			}
			return slices.Sorted(slices.Values(ids))
		}
		e2e.Eventually(t, limit, "four jobs are dead", func() bool { return len(ids("")) == 4 })
		if got := ids("payload.orderId=4711"); !slices.Equal(got, []string{"go0", "python0"}) {
			t.Errorf("got %v", got)
		}
		a.call("GET /processes/play/dead-letters?where=meta.tenant=acme-eu&where=payload.orderId=4711", "", 200, `{"items":[{"id":"python0"`)
		a.call("POST /processes/play/dead-letters/replay", `{"where":["meta.tenant=acme"],"dry_run":true}`, 200, `"count":2`)
		a.call("POST /processes/play/dead-letters/purge", `{"where":["tenant=acme"]}`, 400, "not a field")
		l.Expect("dlq purge --process=play --where= --yes", 2, "not a condition")
		l.Expect("dlq purge --process=play --where payload.orderId=4711 --where meta.tenant=acme", 0, "1")
		if got := ids(""); !slices.Equal(got, []string{"longer0", "other0", "python0"}) {
			t.Errorf("%v remain", got)
		}
	})
}

func TestEveryBulkActionTakesTheSameNumberOfIDs(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked+adminSection)
	a := api{t, l.StartPlay().AdminAddr()}
	ids := make([]string, track.MaxSelectedIDs+1)
	for i := range ids {
		ids[i] = fmt.Sprintf("%0255d", i)
	}
	body := func(ids []string) string { return `{"ids":["` + strings.Join(ids, `","`) + `"]}` }
	for _, route := range []string{"POST /job-actions/cancel", "POST /processes/play/dead-letters/purge", "POST /processes/play/dead-letters/replay"} {
		a.call(route, body(ids[1:]), 200, `"skipped"`)
		a.call(route, body(ids), 400, "more than 10000 ids")
	}
	_, err := l.API.PurgeDeadLetters(t.Context(), "play", deadletter.Filter{Where: deadletter.IDs(ids)}, consumer.PurgeOptions{})
	if err == nil || !strings.Contains(err.Error(), "more than 10000") {
		t.Errorf("got %v", err)
	}
}

func TestNoOutputControlsATerminal(t *testing.T) {
	t.Parallel()
	const text = "a\u009b2J\u202eb"
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked+adminSection)
	worker := l.StartPlay()
	a := api{t, worker.AdminAddr()}
	l.publish(text, 1, `{"do":["FAIL"],"note":"`+text+`"}`, consumer.Meta("tenant", text))
	e2e.Eventually(t, limit, "the dead letter is stored", func() bool {
		return strings.Contains(a.call("GET /processes/play/dead-letters", "", 200, ""), `"id"`)
	})
	outputs := map[string]string{}
	for _, path := range []string{"/jobs", "/jobs/a%C2%9B2J%E2%80%AEb0", "/processes/play/dead-letters", "/processes/play/dead-letters/a%C2%9B2J%E2%80%AEb0", "/failures"} {
		outputs[path] = a.call("GET "+path, "", 200, `\u202e`)
	}
	for _, line := range []string{
		"dlq export --process=play", "dlq export --process=play -o json", "dlq replay --process=play --stdout", "dlq ls --process=play",
		"dlq show --process=play " + text + "0", "jobs ls", "jobs ls -o json", "jobs show " + text + "0", "jobs show x" + text, "failures -o json",
		"jobs cancel --dry-run " + text + "0", "jobs rm --yes --log-format=text --search=x" + text, "jobs rm --yes --search=" + text,
	} {
		_, stdout, stderr := l.Run(e2e.Worker, strings.Split(line, " ")...)
		outputs[line] = stdout + stderr
	}
	worker.Stop(limit)
	outputs["the worker's log"] = worker.Stderr.String()
	for name, output := range outputs {
		if strings.ContainsAny(output, "\u009b\u202e") || strings.Contains(output, "unknown flag") {
			t.Errorf("%q prints %q", name, output)
		}
	}
	var exported struct {
		Job struct{ Payload struct{ Note string } }
	}
	testenv.Must(l.T, json.Unmarshal([]byte(outputs["dlq export --process=play"]), &exported))
	if exported.Job.Payload.Note != text {
		t.Errorf("the export has %q", exported.Job.Payload.Note)
	}
}
