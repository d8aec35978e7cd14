package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/processes/admin"
)

// brokerConfig needs the URL of a Redis for tracking and state. It is laid out like e2e.PlayConfig.
const brokerConfig = `
transports:
  redis: {url: "REDIS"}
  store: {url: %q}
processes:
  play:
    transport: redis
    queue: play
    shutdown_timeout: 10ms
    redis: {lease: 1m, delay_poll: 100ms}
tracking: {transport: store}
state: {transport: store}
`

func brokerSite(t *testing.T, broker, more string) *webtest.Site {
	b := e2e.LongSessions(e2e.Open(t, broker))
	return webtest.StartSite(t, e2e.NewLab(t, b, fmt.Sprintf(brokerConfig, testredis.Start(t).URL())+more), admin.HandlerOptions{})
}

// TestControlsChangeJobs judges the main controls by what the handler gets.
func TestControlsChangeJobs(t *testing.T) {
	testenv.Full(t)
	b := startBrowser(t)
	for _, broker := range []string{"Redis", "PostgreSQL", "RabbitMQ", "Kafka"} {
		t.Run(broker, func(t *testing.T) {
			s := brokerSite(t, broker, "")
			b.open(s, "").operate(s)
		})
	}
	t.Run("BehindOAuth2Proxy", func(t *testing.T) {
		s := brokerSite(t, "Redis", webtest.WithProxyToken)
		s.Token = "key"
		p := b.open(s.At(startOAuth2Proxy(t, s.Server.URL)+webtest.Prefix), "")
		p.signInAtProvider()
		p.operate(s)
		s.AwaitNewest("change", `{"action":"replay-dead-letters","caller":{"via":"dashboard","user":"user-7@example.com"}}`)
	})
}

// exactPayload changes if it is parsed and serialised, or only compacted.
const exactPayload = `{"fail": "bad address","a":10.0,"b":1.123456789012345678,"c":1e400,"d":{"10":1,"2":2},"e":"\u00e9<é>\/"}`

// publish keeps the bytes of the payload.
func publish(s *webtest.Site, id, payload string) {
	s.T.Helper()
	publishWith(s, id, payload, `"process":"play"`)
}

func publishWith(s *webtest.Site, id, payload, members string) {
	s.T.Helper()
	s.Call("POST /api/v1/jobs", fmt.Sprintf(`{"id":%q,"type":"mail","payload":%s,%s}`, id, payload, members), http.StatusCreated)
}

func (p page) operate(s *webtest.Site) {
	const missing, other, twin = `{"fail":"order 17 is missing"}`, `{"fail":"mailbox full"}`, `{"fail":"mailbox full","n":2}`
	for id, payload := range map[string]string{"a": missing, "b": missing, "other": other, "edited": exactPayload} {
		publish(s, id, payload)
	}
	s.AwaitState("other", "dead")
	s.Await(webtest.DeadPath+"?id=other", `{"items":[{}]}`)
	publish(s, "other", twin)
	s.Await(webtest.DeadPath, `{"items":[{},{},{},{},{}]}`)

	p.pauseCancelAndResume(s)

	p.visit("job?id=edited")
	p.press("button", "Edit payload")
	p.see("dialog", "Edit and replay")
	p.eval(`((area) => area.value = area.value.replace("bad address", "fixed"))(document.querySelector("textarea"))`)
	p.press("dialog button", "Replay")
	s.AwaitRuns("edited", exactPayload, strings.Replace(exactPayload, "bad address", "fixed", 1))

	p.visit("failures")
	p.see("h1", "Failures")
	p.seeCount("tbody tr", 2)
	p.press(`tr:has([title*="is missing"]) button`, "Replay")
	p.press("dialog button", "Replay")
	s.AwaitRuns("a", missing, missing)
	s.AwaitRuns("b", missing, missing)
	p.seeCount("dialog", 0)

	p.visit("dead-letters")
	p.see(".card header", "2 shown")
	second := p.payloadOfRow(2, other, twin) // Kafka has no order between partitions
	p.press("tr:nth-child(2) td button", "Replay")
	p.see(".card header", "1 shown")
	s.AwaitRuns("other", other, twin, second)
	s.AwaitRuns("cancelled")
}

// payloadOfRow opens a dead letter, and returns which of two payloads it shows. Only the second has the member n.
func (p page) payloadOfRow(row int, first, second string) string {
	p.t.Helper()
	p.openStep(fmt.Sprintf("tr:nth-child(%d) td button", row), "mail")
	p.see("dialog pre .key", "fail")
	hasN := p.eval("String(Boolean("+element("dialog > .json .key", `"n"`)+"))") == "true"
	p.press("dialog button", "×")
	p.seeCount("dialog", 0)
	if hasN {
		return second
	}
	return first
}

// pauseCancelAndResume cancels the delayed job during the pause, so that a slow browser cannot be too late for it.
func (p page) pauseCancelAndResume(s *webtest.Site) {
	p.visit("processes")
	p.press("button", "Pause")
	p.see(".state", "paused")
	s.CLI().Command("pause", "--process=play") // One Resume must end both.
	publish(s, "held", "{}")
	publishWith(s, "cancelled", "{}", `"delay_ms":2000`)
	publishWith(s, "later", "{}", `"delay_ms":2000`)
	p.visit("job?id=cancelled")
	p.press("button", "Cancel job")
	p.see(".summary .badge", "Discarded")
	p.visit("processes")
	p.until("Number(" + element(".facts dt", "Ready jobs") + "?.nextElementSibling.textContent) > 0")
	s.AwaitRuns("held")
	p.press("button", "Resume")
	s.AwaitRuns("held", "{}")
	s.AwaitRuns("later", "{}")
}
