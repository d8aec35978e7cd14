package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/processes/admin"
)

func TestFailuresBehindAnOpenBreakerAreCountedWithTheirCause(t *testing.T) {
	t.Parallel()
	lab := redisLab(t, withTracking+"state: {transport: redis}\n")
	lab.Edit("queue: play", "queue: play, concurrency: 8, circuit_breaker: {by: type, failures: 1, probe_interval: 1h}")
	s := startSite(t, lab, admin.HandlerOptions{})

	// All jobs are running when the first failure opens the breaker, so it spares each of them.
	const jobs = 8
	cause := "KeyError: 'sku'" + strings.Repeat("\n  in a frame", 50)
	for i := range jobs {
		s.run(fmt.Sprint("job-", i), "mail", script{Steps: 1, Retry: cause}, "active")
	}
	for range jobs {
		s.steps <- struct{}{}
	}
	s.await("/api/v1/failures", encode(object{"groups": []object{{"type": "mail", "failing": jobs, "held": jobs, "example_error": cause}}}))
	s.await("/api/v1/history", encode(object{"total": object{"failed": jobs}}))

	s.await("/api/v1/breakers", `{"items":[{"key":"mail","state":"open"}]}`)
	open := decode[struct{ Items []breaker.Status }](t, s.call("GET /api/v1/breakers", "", 200)).Items[0]
	s.expect("GET /api/v1/jobs/"+open.JobID, "", encode(object{"attempt": 1, "error": cause}))

	for key, warns := range map[string]bool{"mail": false, "acme": true} {
		reply := s.call("POST /api/v1/processes/play/breakers/open", encode(object{"key": key}), 200)
		if strings.Contains(reply, `"warning"`) != warns {
			t.Errorf("opening %s gives %s", key, reply)
		}
	}
}
