package producers

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestTheManualLeadsFromATopicToAHandler(t *testing.T) {
	begin(t)
	const section, body = "From a topic to a handler", `{"eventId":"e-1","tenant":{"id":7},"total":"19.99"}`
	b := e2e.NewKafka(t)
	in := newInbox(t, b, "shop.events")
	record := func(kind, value string) *kgo.Record {
		return &kgo.Record{
			Topic: in.name, Key: []byte("4711"), Value: []byte(value), Timestamp: time.UnixMilli(1767323045678),
			Headers: []kgo.RecordHeader{{Key: "event-type", Value: []byte(kind)}},
		}
	}
	b.Server.SetTopicConfig(t, in.name, "retention.ms", "-1") // the page's record is old
	b.Server.Produce(t, record("order.paid", body), record("user.created", `{"eventId":"e-2"}`))

	// The server is shared, so the topic, the process and the group get unique names.
	s := &site{CLI: e2e.CLI{Lab: e2e.NewBareLab(t, b), Binary: e2e.Stock}, handler: overHTTP, name: b.Queue("events")}
	local := strings.NewReplacer("kafka://localhost:9092", b.URL(), "http://localhost:8080", serveLedger(s.Lab),
		"shop.events", in.name, "group: billing", "group: "+s.name, "  events:", "  "+s.name+":", "--process=events", "--process="+s.name)
	configs := samples(t, section, "yaml")
	s.Configure(local.Replace(configs[0]))

	command, want, _ := strings.Cut(local.Replace(samples(t, section, "console")[0]), "\n")
	peek := strings.Fields(strings.TrimPrefix(command, "$ consumer "))
	anyID := regexp.MustCompile(`job_[0-9a-f]{24}`)
	got := s.Command(peek...) + "\n"
	if anyID.ReplaceAllString(got, "ID") != anyID.ReplaceAllString(want, "ID") {
		t.Errorf("peek prints\n%s\nThe page has\n%s", got, want)
	}

	transports, _, _ := strings.Cut(configs[0], "processes:")
	s.Configure(local.Replace(transports + configs[1]))
	got = s.Command(peek...)
	if !strings.HasSuffix(got, "action        run (handler order.paid)") {
		t.Errorf("with the mapping, peek prints\n%s", got)
	}

	s.start()
	e2e.Eventually(t, patience, "the handler has run", func() bool { return len(s.runs()) > 0 })
	s.await("job.skipped", 1)
	s.host.Stop(patience)
	s.checkLedger([]job{{from: in.read()[0], id: "e-1", kind: "order.paid", payload: body, meta: `{"tenantId": 7}`}}, first)
	origin := encode(t, parseObject(t, local.Replace(samples(t, "The original message", "json")[0]))["origin"])
	got = string(s.runs()[0].Origin)
	if !s.sameJSON(got, origin) {
		t.Errorf("the envelope has the origin\n%s\nThe page has\n%s", got, origin)
	}
}
