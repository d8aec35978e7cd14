package kafka_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
)

func TestInvalidOptionsAreNamed(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]kafka.Options{
		"kafka.group":                  {Group: "\xff"},
		"own_prefix":                   {OwnPrefix: "a b"},
		"kafka.start cannot be a time": {Start: "2h", Mode: kafka.ModeShare},
		"kafka.start":                  {Start: "middle"},
		"kafka.declare":                {Declare: "maybe"},
		"kafka.partitions":             {Partitions: -1},
		"kafka.replication":            {Replication: 1000},
		"kafka.retry_order":            {RetryOrder: "loose"},
		"kafka.window":                 {Window: group.MaxWindow + 1},
		"kafka.protocol":               {Protocol: "old"},
		"kafka.mode":                   {Mode: "queue"},
		"kafka.static_id":              {StaticID: "a b"},
		"kafka.session_timeout":        {SessionTimeout: -time.Second},
		"kafka.rebalance_timeout":      {RebalanceTimeout: time.Nanosecond},
		"kafka.retry_order cannot be strict with mode: share": {Mode: kafka.ModeShare, RetryOrder: core.RetryStrict},
		"kafka.protocol applies only to consumer groups":      {Mode: kafka.ModeShare, Protocol: kafka.ProtocolNext},
		"kafka.static_id applies only to consumer groups":     {Mode: kafka.ModeShare, StaticID: "a"},
		`kafka.topics has "a*"`:                               {Topics: []string{"a*"}},
		`kafka.topics has ".."`:                               {Topics: []string{".."}},
		"kafka.topics has a twice":                            {Topics: []string{"a", "b", "a"}},
		"kafka.topic_pattern is not a regular expression":     {TopicPattern: "*.orders"},
		"kafka.topic_pattern can match no topic":              {TopicPattern: "_.*"},
		"kafka.topic_pattern cannot be combined":              {TopicPattern: "a", Topics: []string{"b"}},
		"list the topics in kafka.topics":                     {TopicPattern: "a", Mode: kafka.ModeShare},
		"delay_tiers":                                         {DelayTiers: []time.Duration{time.Hour}},
		"delay tier":                                          {DelayTiers: []time.Duration{time.Nanosecond}},
	} {
		if _, err := kafka.Open("kafka://a", o); !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want a *core.SetupError that names %s", o, err, want)
		}
	}
	d, err := kafka.Open("kafka://a", kafka.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for want, b := range map[string]core.Binding{
		"cannot be key with kafka.mode: share": {Process: "p", Queue: "orders", Ordering: core.OrderingKey, Options: kafka.Options{Mode: kafka.ModeShare}},
		"has a retry or dead-letter topic":     {Process: "p", Queue: "orders", Options: kafka.Options{Topics: []string{"orders.p.dead"}}},
		"shorten them":                         {Process: strings.Repeat("p", 100), Queue: strings.Repeat("q", 131)},
	} {
		if _, err := d.Topology(b); !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("process %s: %v, want a *core.SetupError that says %s", b.Process, err, want)
		}
	}
}

func TestThePatternThatStatusAdvisesIsAccepted(t *testing.T) {
	t.Parallel()
	d, err := kafka.Open("kafka://a", kafka.Options{TopicPattern: "_"})
	if err == nil {
		_, err = d.Topology(core.Binding{Process: "rescue", Queue: "orders"})
	}
	if err != nil {
		t.Error(err)
	}
}

func TestGroupRecognizesItsTopics(t *testing.T) {
	t.Parallel()
	d, err := kafka.Open("kafka://a", kafka.Options{})
	if err != nil {
		t.Fatal(err)
	}
	set := d.ConfigOf(t, core.Binding{Process: "g", Queue: "orders"})
	for name, want := range map[string]bool{
		"orders": true, "orders.g.retry.due": true, "orders.g.retry.10s": true, "orders.g.retry.1h30m": true,
		"orders.g.dead": false, "orders.g.dead.state": false, "orders.h.retry.10s": false, "orders.g.retry.x.dead": false,
		"orders.g.retry.60s": false, "orders.g.retry.": false, "orders.g.retry.-1s": false,
	} {
		if set.Consumes(name) != want {
			t.Errorf("Consumes(%s) = %v, want %v", name, !want, want)
		}
	}
}

// parseProcess parses a config file with one process, p, and the given kafka section.
func parseProcess(queue, section string) (*config.Config, error) {
	const file = "transports: {k: {url: 'kafka+ssl://a:1,kafka+ssl://b:2'}}\nprocesses: {p: {transport: k, queue: '%s', kafka: {%s}}}"
	return config.Parse("consumer.yaml", fmt.Appendf(nil, file, queue, section), config.Options{Transports: transport.Set{kafka.Transport()}})
}

func TestSeveralTopicsFromYAML(t *testing.T) {
	t.Parallel()
	for section, want := range map[string]string{`topics: [db.public.a, b]`: "db.public.a b q.p.retry.due", `topic_pattern: 'db\.(a|b)$'`: `db\.(a|b)$ q.p.retry.due`} {
		cfg, err := parseProcess("q", section)
		if err != nil {
			t.Fatal(err)
		}
		objects, err := driverAt(t, "kafka://a", kafka.Options{}).Topology(core.Binding{Process: "p", Queue: "q", Options: cfg.Processes[0].Spec.Options})
		var names []string
		for _, o := range objects {
			names = append(names, o.Name)
		}
		if err != nil || !strings.HasPrefix(strings.Join(names, " "), want) {
			t.Errorf("%s: the topology is %v, %v", section, names, err)
		}
	}
	for section, want := range map[string]string{
		"topics: [q.p.retry.10s]": "has a retry or dead-letter topic", "topics: ['a b']": "must be a Kafka topic name",
		"topic_pattern: a, mode: share": "list the topics in kafka.topics",
	} {
		_, err := parseProcess("q", section)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", section, err)
		}
	}
}

func TestHostedSettingsFromYAML(t *testing.T) {
	t.Parallel()
	cfg, err := parseProcess(strings.Repeat("t", 200), "compression: gzip, oauth: {token_command: [print, x], extensions: [pool=a=b]}")
	if err != nil {
		t.Fatal(err)
	}
	want := kafka.OAuth{TokenCommand: []string{"print", "x"}, Extensions: map[string]string{"pool": "a=b"}}
	if o := cfg.Processes[0].Spec.Options.(kafka.Options); o.Compression != "gzip" || !reflect.DeepEqual(o.OAuth, want) {
		t.Errorf("got %+v", o)
	}
	for _, c := range []struct{ queue, section, want string }{
		{"shop:mail", "", "must be a Kafka topic name"},
		{"q", "oauth: {token_file: f, token_command: [c]}", "cannot be combined"},
		{"q", "oauth: {extensions: [a=b]}", "needs token_file or token_command"},
	} {
		_, err := parseProcess(c.queue, c.section)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestStrictOrderRequiresAnOrdering(t *testing.T) {
	t.Parallel()
	d, err := kafka.Open("kafka://127.0.0.1:1", kafka.Options{RetryOrder: core.RetryStrict})
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range []core.Ordering{core.OrderingNone, core.OrderingKey, core.OrderingPartition} {
		b := core.Binding{Process: "p", Queue: "orders", Ordering: order}
		can, err := d.CapabilitiesOf(b)
		if !strings.Contains(can.Notes[0], "wait for a retry") {
			t.Errorf("capability note: %s", can.Notes[0])
		}
		setup, refused := errors.AsType[*core.SetupError](err)
		if refused != (order == core.OrderingNone) || (refused && !strings.Contains(setup.Error(), "set ordering to key or partition")) {
			t.Errorf("ordering %s: %v", order, err)
		}
	}
}
