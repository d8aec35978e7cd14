package web

import (
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport/all"
)

func TestReplyAndRecordGiveTheRealAttemptLimit(t *testing.T) {
	t.Parallel()
	lab := redisLab(t, withTracking)
	lab.Edit("base_delay: 1h", "base_delay: 1ms, max_attempts: 2")
	s := startSite(t, lab, admin.HandlerOptions{})
	if got := s.call("POST /api/v1/jobs", `{"type":"t","max_attempts":9,"payload":{"retry":"no"}}`, 201); !strings.Contains(got, `"max_attempts":2`) {
		t.Errorf("the reply is %s", got)
	}
	s.expect("POST /kue/job", `{"type":"t","options":{"attempts":9},"data":{"retry":"no"}}`, `{"max_attempts":2}`)
	const dead = `{"state":"dead","attempt":2,"max_attempts":2}`
	s.await("/api/v1/jobs", `{"items":[`+dead+`,`+dead+`]}`)
}

func TestWholeFloatsAndEmptyListsAreAccepted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.call("POST /api/v1/jobs", `{"id":"j","type":"t","meta":[],"delay_ms":3600000.0,"max_attempts":2.0,"priority":-10.0}`, 201)
	s.call("POST /kue/job", `{"type":"t","options":[],"delay":3.6e6,"max_attempts":2.0,"priority":-10.0}`, 200)
	const job = `{"state":"delayed","max_attempts":2,"priority":-10}`
	s.await("/api/v1/jobs", `{"items":[`+job+`,`+job+`]}`)
	s.call("PUT /api/v1/jobs/j/progress", `{"done":1.0,"total":4.0}`, 204)
	s.await("/api/v1/jobs/j", `{"progress":{"percent":25}}`)
}

func TestRESTSpellingIsPublishedFromAPipeWithoutATemporaryDirectory(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	binary, err := e2e.Stock()
	must(t, err)
	publish := exec.Command(binary, "publish", "--config="+s.lab.ConfigFile, "--process=play", "--file=-")
	publish.Env = []string{"TMPDIR=" + t.TempDir() + "/missing"}
	publish.Stdin = strings.NewReader(`{"type":"t","id":"a","delay_ms":3600000,"max_attempts":2,"priority":"high"}
{"jobType":"t","jobId":"b","delay_ms":3600000.0,"max_attempts":2}`)
	if out, err := publish.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.await("/api/v1/jobs/a", `{"state":"delayed","max_attempts":2,"priority":-10}`)
	s.await("/api/v1/jobs/b", `{"state":"delayed","max_attempts":2}`)
}

func TestEveryIDThatGoPublishesCanBeAddressed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	client, err := consumer.LoadClient(s.lab.ConfigFile, all.Transports())
	must(t, err)
	defer client.Close()
	for _, id := range []string{"..", ".", "/", "-", strings.Repeat("x", 300)} {
		_, err := client.Publish(t.Context(), "play", "t", script{Fail: "no"}, consumer.ID(id))
		must(t, err)
		query := "?id=" + url.QueryEscape(id)
		s.await("/api/v1/jobs/-"+query, encode(object{"id": id, "state": "dead"}))
		s.await(deadPath+"/-"+query, encode(object{"id": id}))
		s.expect("GET /kue/job/-"+query, "", encode(object{"job_id": id}))
		s.call("POST /api/v1/jobs/-/retry"+query, "", 204)
		s.await("/api/v1/jobs/-"+query, `{"state":"complete"}`)
	}
	s.expect("GET /api/v1/jobs/%2E%2E", "", `{"id":".."}`)
	s.expect("GET /api/v1/jobs/"+strings.Repeat("x", 300), "", `{"state":"complete"}`)
}

func TestIDWithSlashesSurvivesADecodingProxy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for id, path := range map[string]string{"a/b c/d": "a/b%20c/d", "x//../logs": "-?id=x//../logs"} {
		s.run(id, "t", script{Fail: "no"}, "dead")
		s.expect("GET /api/v1/jobs/"+path, "", encode(object{"id": id}))
		s.expect("GET "+deadPath+"/"+path, "", encode(object{"id": id}))
		s.expect("GET /kue/job/"+path, "", encode(object{"job_id": id}))
	}
	s.call("POST /api/v1/jobs/a/b%20c/d/retry", "", 204)
	s.awaitState("a/b c/d", "complete")
}
