package cli_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

// eventsConfig has the process events with the given keys, which reads the list events, and the
// process plain.
func eventsConfig(server *miniredis.Miniredis, keys string) string {
	return fmt.Sprintf(`
transports: {one: {url: "redis://%s"}}
handlers: {order.*: {http: {url: "http://127.0.0.1:1"}}}
processes: {events: {transport: one, queue: events, %s}, plain: {transport: one, queue: plain}}
`, server.Addr(), keys)
}

const mapped = "format: raw, mapping: {type: body.type, id: body.id, meta: {dueAt: body.at, deadline: body.until}}"

func push(t *testing.T, server *miniredis.Miniredis, list string, bodies ...string) {
	t.Helper()
	for _, body := range bodies {
		if _, err := server.Lpush(list, body); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPeekSaysWhatAWorkerWouldDo(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	bodies := []string{
		`{"type":"order.paid","id":"a\u001b"}`, `{"type":"other"}`, "\x00\x1b[2J", `{"type":"order.paid","at":"2100-01-01T00:00:00Z"}`,
		`{"type":"order.paid","until":1720764000}`, `{"type":"order.paid","filler":"` + strings.Repeat("x", 100) + `"}`,
	}
	push(t, server, "events", bodies...)
	for keys, unregistered := range map[string]string{"": "delay", ", unregistered: dead": "dead", ", unregistered: skip": "skip", ", unregistered: retry": "delay"} {
		var messages []struct{ Action string }
		out := execute(t, eventsConfig(server, mapped+", max_size: 100"+keys), "peek", "--process=events", "--limit=10", "-o", "json")
		if err := json.Unmarshal([]byte(out.stdout), &messages); err != nil {
			t.Fatal(err, out)
		}
		if got, want := fmt.Sprint(messages), "[{run} {"+unregistered+"} {dead} {delay} {discard} {dead}]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	config := eventsConfig(server, mapped)
	shown := execute(t, config, "peek", "--process=events")
	shown.expect(t, 0, "type        order.paid", "run (handler order.*)", "the message has no body.type", `"\x00\x1b[2J"`, "until 2100-01-01T00:00:00Z", "message 5",
		"no body.id, which mapping.id names", "no body.at, which mapping.meta.dueAt names")
	execute(t, config, "explain", "--process=events").expect(t, 0, "Decoding: format=raw, mapping.type=body.type, mapping.id")
	if strings.Contains(shown.stdout, "\x1b") || strings.Contains(shown.stdout, "message 6") {
		t.Errorf("got %q", shown.stdout)
	}
	if left, _ := server.List("events"); len(left) != len(bodies) || !slices.Equal(server.Keys(), []string{"events"}) {
		t.Errorf("peek has left %q in %q", left, server.Keys())
	}
	execute(t, config, "peek", "--process=plain").expect(t, 0, "no message is waiting")
	execute(t, config, "peek", "--process=events", "--limit=0").expect(t, 2, "from 1 to 1000")
	execute(t, config, "peek").expect(t, 2, "--process")
}

func TestPeekSuggestsAFormat(t *testing.T) {
	t.Parallel()
	for body, format := range map[string]string{
		`{"headers":{"task":"t"}}`: "celery", `{"specversion":"1.0"}`: "cloudevents", `{"payload":{"source":{"connector":"mysql"}}}`: "debezium",
		"\x00\x00\x00\x00\x01\x02": "raw and a schema_registry", "text": "raw\n",
	} {
		server := miniredis.RunT(t)
		push(t, server, "dq:ready:{plain}", body)
		execute(t, eventsConfig(server, mapped), "peek", "--process=plain").expect(t, 0, "try format: "+format)
	}
}

func TestDoctorChecksTheRegistry(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusNotFound)
		if strings.HasPrefix(r.URL.Path, "/api/") {
			fmt.Fprint(w, `{"error_code":40403,"message":"no such schema"}`)
		}
	}))
	defer registry.Close()
	for path, want := range map[string]string{"/api": "the schema registry answers", "": "messages wait at the broker"} {
		config := eventsConfig(miniredis.RunT(t), fmt.Sprintf("format: raw, schema_registry: {url: %q}", registry.URL+path))
		if got := execute(t, config, "doctor", "--process=events", "-o", "json"); !strings.Contains(got.stdout, want) {
			t.Errorf("with the path %q: %s", path, got.stdout)
		}
	}
}

func TestAMoveKeepsTheOriginalAndItsDueTime(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	due := time.Now().Add(time.Hour).UnixMilli()
	push(t, server, "events", `{"type":"order.paid","id":"now"}`, fmt.Sprintf(`{"type":"order.paid","at":%d}`, due), "\xff")
	config := eventsConfig(server, mapped)
	execute(t, config, "move", "--from=events", "--to=plain").expect(t, 0, "2 ready", "1 delayed")
	execute(t, config, "peek", "--process=plain").expect(t, 0, "route       events", "id          now", `"\xff"`)

	push(t, server, "dq:ready:{plain}", `{"type":"order.lost","id":"stray"}`)
	execute(t, config, "move", "--from=plain", "--to=events").expect(t, 0, "3 ready", "1 delayed")
	execute(t, config, "peek", "--process=events").expect(t, 0, "id          stray", "route       plain")
	if server.Exists("events") {
		t.Error("the other programs' list has envelopes")
	}
}

func TestAMessageThatWasNoJobReplaysOnceItsProcessHasAFormat(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	const body = `{"type":"order.paid","id":"seven"}`
	raw, _ := json.Marshal([]byte(body))
	push(t, server, "job:dead:{events}", `{"job":null,"raw":`+string(raw)+`,"reason":"malformed","queue":"events"}`)
	before, after := eventsConfig(server, "format: job"), eventsConfig(server, mapped)+"tracking: {transport: one}\n"
	execute(t, before, "dlq", "replay", "--process=events").expect(t, 1, "without a valid job")
	var entries []struct{ ID, Unreadable string }
	if err := json.Unmarshal([]byte(execute(t, after, "dlq", "ls", "--process=events", "-o", "json").stdout), &entries); err != nil || entries[0].Unreadable != "" {
		t.Fatal(entries, err)
	}
	if got := execute(t, after, "dlq", "show", entries[0].ID, "--process=events", "--original").stdout; got != body {
		t.Errorf("the original is %q", got)
	}
	execute(t, after, "dlq", "replay", "--process=events", "--stdout").expect(t, 0, `"decode":true`)
	execute(t, after, "dlq", "replay", "--process=events").expect(t, 0, "1 job replayed")
	execute(t, after, "peek", "--process=events").expect(t, 0, "id          seven", `"replayed":1`)
	execute(t, after, "jobs", "show", "seven").expect(t, 0, "order.paid", `origin    {"route":"events"`)
}
