package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/processes/admin"
)

const batchRoute = "POST /api/v1/jobs/batch"

func TestInvalidBatchPublishesNothing(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	for _, c := range []struct {
		rest   string
		status int
		cause  string
	}{
		{`,{"type":"t","priority":"soon"}`, 400, "jobs[1]"},
		{`,{"type":"t","process":"other"}`, 404, "jobs[1]"},
		{`,{"type":"t","dealy":1}`, 422, "jobs[1]"},
		{strings.Repeat(`,{"type":"t"}`, 1000), 422, "1000"},
		{strings.Repeat(`,1`, 400_000), 422, "1000"},
		{strings.Repeat(" ", 17<<20), 413, "too large"},
	} {
		if reply := s.Call(batchRoute, `{"jobs":[{"type":"t"}`+c.rest+`]}`, c.status); !strings.Contains(reply, c.cause) || len(reply) > 10_000 {
			t.Errorf("want a short error with %q, got %d bytes: %.300s", c.cause, len(reply), reply)
		}
	}
	s.Expect("GET /api/v1/jobs", "", `{"items":[]}`)
}

func TestBatchFailsOnlyTheJobsOfAnUnreachableBroker(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "  away: {transport: down, queue: away, enabled: false}"+webtest.WithTracking)
	lab.Edit("transports: {", `transports: {down: {url: "redis://`+e2e.FreeAddress(t)+`"}, `)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Expect(batchRoute, `{"jobs":[{"type":"t","id":"a"},{"type":"t","id":"b","process":"away"},{"type":"t","id":"c"}]}`,
		`{"items":[{"id":"a","error":null},{"id":"b","error":{"status":502,"type":"urn:consumer:not-stored"}},{"id":"c","error":null}]}`)
	s.AwaitState("a", "complete")
	s.AwaitState("c", "complete")
}

func TestAFailedPublishSaysWhetherItsJobMayBeStored(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "  far: {transport: proxied, queue: far, enabled: false}")
	proxy := testproxy.Start(t, lab.Server.Addr)
	lab.Edit("transports: {", `transports: {proxied: {url: "redis://`+proxy.Addr()+`"}, `)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	const job = `{"type":"t","id":"unanswered","process":"far"}`
	wantFailure := func(parts ...string) {
		t.Helper()
		reply := s.Call("POST /api/v1/jobs", job, 502)
		for _, part := range parts {
			if !strings.Contains(reply, part) {
				t.Errorf("%s lacks %s", reply, part)
			}
		}
	}
	proxy.LoseReplies("unanswered", 2, nil)
	wantFailure(`"type":"urn:consumer:unconfirmed"`, `"value":"unanswered"`, "may have been stored")
	s.Expect(batchRoute, `{"jobs":[`+job+`]}`, `{"items":[{"error":{"status":502,"type":"urn:consumer:unconfirmed"}}]}`)
	proxy.Refuse(true)
	proxy.Cut()
	wantFailure(`"type":"urn:consumer:not-stored"`, "not stored")
	if ready, _ := lab.Broker.Counts(t, "far"); ready != 2 {
		t.Errorf("%d jobs are stored", ready)
	}
}

func TestWaitReturnsTheJobWhenItFinishesOrTimeIsUp(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	s.Run("a", "mail", webtest.Script{Steps: 1, Say: "sent"}, "active")
	s.Expect("GET /api/v1/jobs/a/wait?timeout_ms=20", "", `{"state":"active"}`)
	s.Steps <- struct{}{}
	s.Expect("GET /api/v1/jobs/a/wait?process=play", "", `{"state":"complete","result":"sent"}`)
	s.Call("GET /api/v1/jobs/unknown/wait?timeout_ms=20", "", 404)
	s.Call("GET /api/v1/jobs/a/wait?timeout_ms=15001", "", 422)
}

func TestWaitsAreLimitedAndEndAtShutdown(t *testing.T) {
	t.Parallel()
	const limit = 250
	s := webtest.NewSite(t)
	s.Run("a", "mail", webtest.Script{}, "delayed")
	request, err := http.NewRequest(http.MethodGet, s.Base+"/api/v1/jobs/a/wait", nil)
	testenv.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+s.Token)
	statuses := make(chan int, limit+1)
	for range limit + 1 {
		go func() {
			status := http.StatusOK
			for status == http.StatusOK {
				response, err := s.Server.Client().Do(request.Clone(t.Context()))
				status = 0
				if err == nil {
					status = response.StatusCode
					_ = response.Body.Close()
				}
			}
			statuses <- status
		}()
	}
	if status := <-statuses; status != http.StatusTooManyRequests {
		t.Fatalf("the request over the limit got %d", status)
	}
	s.Events("/api/v1/events") // streams have their own limit
	s.ShutDown()
	for range limit {
		if status := <-statuses; status != http.StatusServiceUnavailable {
			t.Fatalf("a waiting request got %d at shutdown", status)
		}
	}
}
