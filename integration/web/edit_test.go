package web

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestHeldJobIsEditedInItsPlace(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		s := webtest.CustomerSite(t, b, strings.Replace(webtest.OrderedQueues, "strict", "hold", 1), "")
		s.PublishAs("first", webtest.JobOf("bob", "play", object{"fail": "bad payload"}, nil), "failed")
		s.PublishAs("second", webtest.JobOf("bob", "play", nil, nil), "inactive")
		s.Await("/api/v1/stats", `{"processes":[{"keys":{"blocked":[{"job_id":"first"}]}},{}]}`)
		s.Call("POST /api/v1/jobs/second/edit", `{"payload":{"email":"bob"}}`, 409)
		s.Call("POST /api/v1/jobs/first/edit", `{"payload":{"email":"another key"}}`, 409)
		s.Call("POST /api/v1/jobs/first/edit", `{"payload":7}`, 400)
		s.Call("POST /api/v1/jobs/first/edit", `{"payload":{"email":"bob","say":"fixed","steps":1}}`, 204)
		s.AwaitState("first", "active")
		s.Expect("GET /api/v1/jobs/second", "", `{"state":"inactive"}`)
		s.Steps <- struct{}{}
		s.AwaitState("second", "complete")
		s.Expect("GET /api/v1/jobs/first", "", `{"state":"complete","result":"fixed","payload":{"say":"fixed"}}`)
	})
}

func TestARefSelectsOneLetterOfAnID(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	for i, say := range []string{"a", "b", "c"} {
		s.Run("j", "mail", webtest.Script{Say: say, Fail: "no"}, "dead")
		s.Await(webtest.DeadPath, `{"items":[{}`+strings.Repeat(",{}", i)+`]}`)
	}
	var letters []struct{ Ref string }
	s.CLI().Decode(&letters, "dlq", "ls")
	s.CLI().Command("dlq", "edit", "j", "--process=play", "--ref="+letters[2].Ref, `--payload={"say":"edited"}`)
	s.CLI().Command("dlq", "purge", "--process=play", "--ref="+letters[1].Ref, "--yes")
	s.Expect("GET "+webtest.DeadPath, "", `{"items":[{"ref":"`+letters[0].Ref+`"}]}`)
	s.Call("POST "+webtest.DeadPath+"/j/replay", `{"ref":"`+letters[2].Ref+`","payload":{}}`, 404)
}
