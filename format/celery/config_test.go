package celery_test

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/celery"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
	"github.com/goconsumer/consumer/transport"
)

// process has the values of a config file's keys.
type process struct {
	transport.Process
	values map[string]any
}

func (p process) Value(key string) any { return p.values[key] }

func configured(values map[string]any) core.Decoder {
	return celery.Format().Configure(process{values: values})
}

func TestPriorityListsFollowTheApplicationsOptions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		values map[string]any
		want   []string
	}{
		{want: []string{"q\x06\x163", "q\x06\x166", "q\x06\x169"}},
		{values: map[string]any{"celery.sep": ":", "celery.priority_steps": []any{0, 1, 2}}, want: []string{"q:1", "q:2"}},
		{values: map[string]any{"celery.worker": true, "celery.priority_steps": []any{0}}},
	} {
		got := configured(c.values).(core.QueueSplitter).LowerQueues("q")
		if !slices.Equal(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.values, got, c.want)
		}
	}
}

func wantForWorker(t *testing.T, body, want string, pairs ...any) {
	t.Helper()
	headers := testformat.Headers(append([]any{"task", "shop.add", "id", "7"}, pairs...)...)
	decoder := configured(map[string]any{"celery.worker": true})
	testformat.Want(t, decoder, core.Delivery{Body: []byte(body), Headers: headers}, want)
}

func TestACeleryWorkerGetsEveryTaskAndOnlyItsEtaApplies(t *testing.T) {
	t.Parallel()
	wantForWorker(t, `[[1], {}, {"chain": [{"task": "next"}]}]`, `shop.add 7 {"args":[1],"kwargs":{}} {}`)
	wantForWorker(t, "\x80\x04", "shop.add 7 {} {}")
	wantForWorker(t, body, job+`{"dueAt":1893553445000}`, "eta", "2030-01-02T03:04:05", "expires", "2020-01-01T00:00:00", "timelimit", []any{30, 20})
	wantForWorker(t, body, "error: has an eta that is not", "eta", "tomorrow")
	wantForWorker(t, body, "error: it has no header task", "task", nil)
}

func TestRetriesAndReplacementsAreJobsOfTheirOwn(t *testing.T) {
	t.Parallel()
	for id, pairs := range map[string][]any{
		"7":                   {"retries", 0, "replaced_task_nesting", 0},
		"7.retry-2":           {"retries", 2},
		"7.replace-1.retry-3": {"retries", 3, "replaced_task_nesting", 1},
		"derived":             {"retries", 1, "id", nil},
	} {
		wantForWorker(t, "", "shop.add "+id+" {} {}", pairs...)
	}
}
