package commands

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/tracking"
)

func TestAGroupIsCountedAndReplayedInOneStep(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, lab *e2e.Lab) {
		s := newFailureSite(t, lab)
		refused := func(i int) string { return fmt.Sprintf("dial tcp 10.0.0.%d:25: Connection Refused", i) }
		for i, id := range []string{"a", "b", "c"} {
			s.publish(id, "mail", script{Fail: refused(i)})
		}
		s.publish("waits", "mail", script{Retry: refused(9)})
		s.publish("sms", "sms", script{Fail: refused(1)})
		s.publish("404", "mail", script{Fail: "user 1: HTTP 404 ÜBEL"})
		s.publish("503", "mail", script{Fail: "user 2: HTTP 503"})
		s.work()
		report := s.await(1, 6)
		g := report.Groups[0]
		if len(report.Groups) != 4 || !report.Tracking || g.Type != "mail" || g.Cause != "dial tcp <*>: Connection Refused" ||
			g.Dead != 3 || g.Failing != 1 || g.FirstAt.IsZero() || g.LastAt.Before(g.FirstAt) || len(g.ExampleID) != 1 {
			t.Fatalf("got %+v", report)
		}
		s.command("failures", "", 0, g.ID+"  play     mail         1     3")
		s.command("failures --type=ma* --search=refused --until=2999-01-01", "", 0, g.ID+"  play     mail         1     3")
		s.command("failures --until=1h -o json", "", 0, `"total_groups": 0`)
		s.command("failures --search=nowhere -o json", "", 0, `"total_groups": 0`)
		s.command("failures --where=payload.nothing=1 -o json", "", 0, `"total_groups": 0`)
		s.call("GET /failures?type=s*&since=1h", "", 200, `"total_groups":1`)
		s.expectDead(deadletter.Filter{Cause: g.ID}, "a", "b", "c")
		s.expectDead(deadletter.Filter{Error: "connection refused"})
		s.expectDead(deadletter.Filter{Error: "connection refused", Type: "MA*", IgnoreCase: true}, "a", "b", "c")
		s.call("GET "+deadPath+"?error=%C3%BCbel&ignore_case=true", "", 200, `"id":"404"`)
		s.call("POST "+deadPath+"/purge", `{"error":"übel"}`, 200, `"count":0`)

		s.publish("late", "mail", script{Fail: refused(7)})
		s.await(1, 7)
		s.call("POST "+deadPath+"/replay", fmt.Sprintf(`{"cause":%q,"limit":%d}`, g.ID, g.Dead), 200, `{"count":3,"skipped":0}`)
		s.awaitSuccess(`{"fail":"` + refused(2) + `"}`)
		s.expectDead(deadletter.Filter{}, "404", "503", "late", "sms")
		s.command("dlq replay --process=play --cause="+g.ID, "", 0, "1 job replayed")
		s.command("dlq purge --process=play --ids=404,sms,unknown", "", 0, "2 dead letters of play purged")
		s.expectDead(deadletter.Filter{}, "503")
		if want := `"action":"replay-dead-letters","target":{"cause":"` + g.ID + `","limit":"3","process":"play"},"outcome":"ok","count":3`; !strings.Contains(s.log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, s.log)
		}
	})
}

func TestAReportSaysWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	pushDead(t, lab, 1200, func(i int) string { return fmt.Sprintf("cause %c%c%c", 'a'+i%26, 'a'+i/26%26, 'a'+i/676) })
	s := newFailureSite(t, lab)
	s.call("GET /failures?limit=1", "", 200, `"total_groups":1000,"processes":[{"process":"play","failing":0,"dead":1200,`+
		`"warnings":["it has more than 1000 causes, so 200 failures are in no group"]}],"tracking":false,"partial":true`)
	s.call("GET /failures?max_scan=10", "", 200, "only 10 dead letters were read, which is the limit of one scan")
	s.call("GET /failures?max_scan=1200&since=1700001199", "", 200, `"partial":false`)
	s.command("failures --timeout=1ns", "", 0, "were read before the time was up")
	s.command("failures --max-scan=5 --limit=2", "", 0, "raise --limit to see 3 more groups")
	s.command("failures --max-scan=2", "", 0, "only dead letters are counted: job tracking is off")
}

// addProcesses adds processes on a second broker, whose names sort before play.
func addProcesses(lab *e2e.Lab, url string) {
	lab.Edit("transports:\n", "transports:\n  down: {url: \""+url+"\"}\n",
		"processes:\n", "processes:\n  a: {transport: down, queue: a}\n  b: {transport: down, queue: b}\n")
}

func TestABrokerThatIsDownHidesNoOtherProcess(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"redis", "amqp", "kafka"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			lab := e2e.NewRedisPlay(t, "1")
			pushDead(t, lab, 3, func(int) string { return "no" })
			silent := testproxy.Start(t, lab.Server.Client().Options().Addr)
			silent.Filter(func(testproxy.Chunk) testproxy.Action { return testproxy.Drop })
			addProcesses(lab, scheme+"://"+silent.Addr())
			report, err := newFailureSite(t, lab).Failures(t.Context(), consumer.FailureQuery{Timeout: 2 * time.Second})
			if err != nil || !report.Partial || len(report.Groups) != 1 || report.Groups[0].Dead != 3 ||
				report.Processes[0].Err == nil || report.Processes[1].Err == nil || report.Processes[2].Err != nil {
				t.Errorf("got %+v, %v", report, err)
			}
		})
	}
}

func TestTheCommandFailsIfABrokerIsDown(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	pushDead(t, lab, 1, func(int) string { return "disk \x1b[2Jis full" })
	refusing := testproxy.Start(t, lab.Server.Client().Options().Addr)
	refusing.Refuse(true)
	addProcesses(lab, "redis://"+refusing.Addr())
	if out := newFailureSite(t, lab).command("failures", "", 69, "process a: read dead letters"); !strings.Contains(out, "full") || strings.Contains(out, "\x1b") {
		t.Errorf("got %q", out)
	}
}

func TestManyDeadLettersAreGroupedAndStay(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		const n = 20_000
		lab, bodies := e2e.NewPlay(t, b, "1"), make([]string, n)
		for i := range bodies {
			bodies[i] = e2e.Envelope(fmt.Sprint(i), []string{"mail", "sms"}[i%2], "{}")
		}
		b.PushDead(t, "play", bodies)
		s := newFailureSite(t, lab)
		for _, scan := range []int{1000, n} {
			begin := time.Now()
			report, err := s.Failures(t.Context(), consumer.FailureQuery{MaxScan: scan, Timeout: 10 * patience})
			if err != nil || report.Partial != (scan < n) || len(report.Groups) != 2 || report.Groups[0].Dead != scan/2 {
				t.Fatalf("got %+v, %v", report, err)
			}
			t.Log(scan, "dead letters in", time.Since(begin))
		}
		s.expectDead(deadletter.Filter{Limit: 2}, "0", "1")
	})
}

func TestAReleasedJobIsNoFailure(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	lab.Edit("base_delay: 100ms", "base_delay: 1h, max_delay: 1h")
	lab.Append("tracking: {transport: redis}\n")
	s := newFailureSite(t, lab)
	s.publish("limited", "mail", script{Retry: "released"})
	s.publish("failed", "mail", script{Retry: "busy"})
	s.work()
	for _, id := range []string{"limited", "failed"} {
		e2e.Eventually(t, patience, id+" waits for its next attempt", func() bool {
			job, err := s.Job(t.Context(), id)
			return err == nil && job.State == tracking.StateFailed
		})
	}
	if report := s.await(1, 0); report.Groups[0].Cause != "busy" {
		t.Errorf("got %+v", report)
	}
}
