package producers

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// numbered returns Avro records with one key.
func numbered(n int) (records []serialized) {
	for i := range n {
		data := fmt.Sprintf(`{"id": %d}`, i)
		request := `{"key": "k", "value": {"schema": "order_key.avsc", "data": ` + data + `}}`
		records = append(records, serialized{request, job{kind: "shop.OrderKey", payload: data}})
	}
	return records
}

func TestJobsWaitWithoutAnAttemptWhileTheRegistryIsDown(t *testing.T) {
	begin(t)
	b, before := e2e.NewKafka(t), startRegistry(t)
	f := confluentFeed(t, b, before, numbered(10)...)
	proxy := testproxy.Start(t, before.addr)
	before.Kill()

	s := newSite(t, b, inGo, registryConfig(registryURL(proxy.Addr())))
	s.set("retry: {max_attempts: 1}, max_crashes: 1, max_defers: 1")
	s.start()
	awaitOutage := func() {
		e2e.Eventually(t, patience, "the process is not ready because of the registry", func() bool {
			status, body := e2e.Get(s.host.AdminAddr(), "/readyz")
			return status == http.StatusServiceUnavailable && strings.Contains(body, "schema registry")
		})
	}
	awaitOutage()

	// A registry forgets its schemas when it stops. The proxy hides the new one until it has them again.
	after := startRegistry(t)
	confluentFeed(t, e2e.NewKafka(t), after, numbered(1)...)
	awaitOutage()
	s.awaitDead(0)
	s.checkLedger(nil)

	proxy.Redirect(after.addr)
	s.await("job.done", len(f.jobs))
	s.awaitReady()
	s.host.Stop(patience)
	s.checkLedger(f.jobs, first)
	for i, r := range s.runs() {
		if !s.sameJSON(string(r.Payload), f.jobs[i].payload) {
			t.Errorf("run %d has the payload %s: the order is lost", i, r.Payload)
		}
	}
}

func TestAnUnknownSchemaAndAWrongFirstByteReplayAfterAConfigChange(t *testing.T) {
	begin(t)
	b, right, wrong := e2e.NewKafka(t), sharedRegistry(t), startRegistry(t)
	avro := confluentFeed(t, b, right, numbered(1)...).jobs[0]
	stored := newInbox(t, b, "orders").put(message{body: []byte(`{"id":"plain"}`)})
	plain := job{from: stored[1], kind: b.Queue("orders"), payload: `{"id":"plain"}`}

	s := newSite(t, b, inGo, registryConfig(wrong.url()))
	s.start()
	s.await("job.dead", 2)
	letters := s.awaitDead(2)
	for i, want := range []struct {
		job
		cause string
	}{{avro, "is not in the registry"}, {plain, "byte"}} {
		l := letters[i]
		if l.Type != "(undecoded)" || l.Reason != "malformed" || !strings.Contains(l.Error, want.cause) {
			t.Errorf("dead letter %d is %+v, want an undecoded one that mentions %q", i, l, want.cause)
		}
		s.checkOriginal(l.ID, want.from)
	}
	s.checkLedger(nil)

	s.set(fmt.Sprintf("schema_registry: {url: %q}", right.url()))
	s.reload()
	s.replay()
	s.await("job.done", 1)
	s.await("job.dead", 3)
	s.checkOriginal(s.awaitDead(1)[0].ID, plain.from)
	s.checkLedger([]job{avro}, decodedByReplay(1))

	s.set("schema_registry: null, mapping: null")
	s.reload()
	s.replay()
	s.await("job.done", 2)
	s.host.Stop(patience)
	s.checkRuns(plain, decodedByReplay(2))
	s.awaitDead(0)
}
