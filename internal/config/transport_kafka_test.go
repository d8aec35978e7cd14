package config_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
)

// onKafka is a file with one process on Kafka, its own keys from line 7 on.
func onKafka(more ...string) string {
	return onURL("kafka://127.0.0.1", more...)
}

func TestEveryKafkaKeyReachesItsField(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, onKafka("ordering: partition", "delay_tiers: [1s, 1m30s]", "accept: [retention]", `kafka:
      group: workers
      start: latest
      declare: passive
      partitions: 6
      replication: 3
      retry_order: relaxed
      window: 500
      protocol: next
      mode: group
      static_id: host-1.a
      session_timeout: 10s
      rebalance_timeout: 2m`), nil)
	want := kafka.Options{
		Group: "workers", Start: "latest", Declare: "passive", Partitions: 6, Replication: 3, RetryOrder: "relaxed", Window: 500,
		Protocol: "next", Mode: "group", StaticID: "host-1.a", SessionTimeout: 10 * time.Second, RebalanceTimeout: 2 * time.Minute,
		DelayTiers: []time.Duration{time.Second, 90 * time.Second},
	}
	p := c.Process("p")
	if p.Family != "kafka" || p.Ordering != core.OrderingPartition || !reflect.DeepEqual(p.Options, want) {
		t.Errorf("%s, %s: got\n%+v\nwant\n%+v", p.Family, p.Ordering, p.Options, want)
	}
}

func TestAProcessOnKafkaHasTheDefaultsThatItShows(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, onKafka("redis: {prefix: x}"), nil)
	want := kafka.Options{
		Start: "earliest", Declare: "auto", Window: 2000, Protocol: "classic", Mode: "group",
		SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
	}
	p := c.Process("p")
	if p.Ordering != core.OrderingKey || !reflect.DeepEqual(p.Options, want) {
		t.Errorf("%s, %+v", p.Ordering, p.Options)
	}
	shown := map[string]string{}
	for _, v := range c.Values() {
		shown[v.Key] = v.Text + ", " + v.Source
	}
	for key, want := range map[string]string{
		"processes.p.ordering": "key, built-in", "processes.p.kafka.group": "p, built-in", "processes.p.kafka.session_timeout": "45s, built-in",
		"processes.p.redis.prefix": "", "processes.p.amqp.queue_type": "",
	} {
		if shown[key] != want {
			t.Errorf("%s is shown as %q, want %q", key, shown[key], want)
		}
	}
	if _, warnings := c.Select(nil); !slices.Equal(linesOf(warnings), []string{"7: processes.p.redis has no effect: r is not such a transport"}) {
		t.Errorf("warnings %q", linesOf(warnings))
	}
	if got := mustLoad(t, onKafka("kafka: {mode: share}"), nil).Process("p").Ordering; got != core.OrderingNone {
		t.Errorf("a share group has ordering %s, want none", got)
	}
	written := mustLoad(t, "defaults: {ordering: none, kafka: {group: all}}\n"+onKafka(), nil).Process("p")
	group := written.Options.(kafka.Options).Group
	if written.Ordering != core.OrderingNone || group != "all" {
		t.Errorf("the defaults became %s, %s", written.Ordering, group)
	}
}

func TestInvalidKafkaSettingsAreConfigErrors(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 120)
	for name, test := range map[string]struct {
		file string
		want string // all its errors
	}{
		"a typo":                  {onKafka("kafka: {gruop: g}"), `7: unknown key "gruop" in processes.p.kafka; did you mean "group"?`},
		"a typo in a timeout":     {onKafka("kafka: {sesion_timeout: 5s}"), `7: unknown key "sesion_timeout" in processes.p.kafka; did you mean "session_timeout"?`},
		"names that are too long": {strings.Replace(onKafka("kafka: {group: "+long+"}"), "queue: q", "queue: "+long[:111], 1), `6: processes.p.queue and kafka.group ` + long + ` have 231 characters together: shorten them to 230, since topics are named after both`},
		"no topic's name":         {strings.Replace(onKafka(), "queue: q", `queue: ".."`, 1), `6: processes.p.queue cannot be . or .., which are not valid Kafka topic names: choose another`},
		"an unknown start":        {onKafka("kafka: {start: newest}"), `7: processes.p.kafka.start must be earliest, latest, an age such as 24h or a time such as 2026-07-12T15:30:00Z`},
		"an unknown declare":      {onKafka("kafka: {declare: yes}"), `7: processes.p.kafka.declare must be auto or passive or none, not "yes"`},
		"an unknown protocol":     {onKafka("kafka: {protocol: 848}"), `7: processes.p.kafka.protocol must be classic or next, not "848"`},
		"an unknown mode":         {onKafka("kafka: {mode: queue}"), `7: processes.p.kafka.mode must be group or share, not "queue"`},
		"an unknown retry order":  {onKafka("kafka: {retry_order: loose}"), `7: processes.p.kafka.retry_order must be relaxed or strict, not "loose"`},
		"strict without an order": {onKafka("ordering: none", "kafka: {retry_order: strict}"), `8: processes.p.kafka.retry_order cannot be strict with ordering: none: set ordering to key or partition, or leave retry_order out`},
		"no window":               {onKafka("kafka: {window: 0}"), `7: processes.p.kafka.window must be a whole number from 1 to 16000`},
		"no partitions":           {onKafka("kafka: {partitions: 0}"), `7: processes.p.kafka.partitions must be a whole number from 1 to 10000`},
		"no unit":                 {onKafka("kafka: {session_timeout: 45}"), `7: processes.p.kafka.session_timeout needs a unit: 500ms, 30s, 5m or 1h`},
		"a share group in order":  {onKafka("ordering: key", "kafka: {mode: share}"), `7: processes.p.ordering cannot be key with kafka.mode: share, which keeps no order: leave it out or set none, or use mode: group`},
		"strict share group":      {onKafka("kafka: {mode: share, retry_order: strict}"), `7: processes.p.kafka.retry_order cannot be strict with kafka.mode: share, which keeps no order: leave it out, or use mode: group`},
		"a share group's rounds":  {onKafka("kafka: {mode: share, protocol: next}"), `7: processes.p.kafka.protocol applies only to consumer groups: leave it out with kafka.mode: share, or use mode: group`},
		"a static share member":   {onKafka("kafka: {mode: share, static_id: a}"), `7: processes.p.kafka.static_id applies only to consumer groups: leave it out with kafka.mode: share, or use mode: group`},
		"order of the queue":      {onKafka("ordering: queue"), `7: processes.p.ordering cannot be queue on Kafka: use partition with a topic of one partition, key or none`},
		"priorities":              {onKafka("priority: levels"), `7: processes.p.priority cannot be levels on Kafka, which has no priorities: leave it out, or use a process and a topic for each level`},
		"no tiers":                {onKafka("delay_tiers: []"), `7: processes.p.delay_tiers is empty: leave it out for the default, or name at least one tier`},
		"a tier twice":            {onKafka("delay_tiers: [1m, 60s]"), `7: processes.p.delay_tiers is invalid: delay tier 1m is listed twice`},
		"no short tier":           {onKafka("delay_tiers: [1h]"), `7: processes.p.delay_tiers has no tier of at most 10m: jobs with less to wait than the smallest are held in memory; add one`},
		"management":              {strings.Replace(onKafka(), `kafka://127.0.0.1"`, `kafka://127.0.0.1", management: "http://h:1"`, 1), `2: transports.r.management has no effect on kafka://: leave it out`},
		"TLS on a plain URL":      {strings.Replace(onKafka(), `kafka://127.0.0.1"`, `kafka://127.0.0.1", tls: {insecure: true}`, 1), `2: transports.r.tls has no effect on kafka://: write kafka+tls://`},
		"TLS for nothing":         {strings.Replace(onURL("embedded://kafka"), `kafka"`, `kafka", tls: {insecure: true}`, 1), `2: transports.r.tls has no effect on embedded://kafka: leave it out`},
		"no host":                 {onURL("kafka://"), `2: transports.r.url cannot be read: write kafka:// or kafka+tls://user:password@host:port,host:port?sasl=scram-sha-512 and percent-encode special characters of the password`},
		"a path":                  {onURL("kafka://h/orders"), `2: transports.r.url must not have a path: the topic is the process's queue`},
		"an unknown mechanism":    {onURL("kafka://u:p@h?sasl=gssapi"), `2: transports.r.url has an unknown sasl mechanism: write plain, scram-sha-256 or scram-sha-512`},
		"a mechanism, no user":    {onURL("kafka://h?sasl=plain"), `2: transports.r.url sets sasl without a user: write user:password@ before the hosts`},
		"an unknown parameter":    {onURL("kafka://h?acks=1"), `2: transports.r.url has an unknown parameter: it takes sasl (plain, scram-sha-256, scram-sha-512); certificates belong in the tls section`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := loadFile(t, test.file, nil)
			if got := errorLines(t, err); !slices.Equal(got, []string{test.want}) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), test.want)
			}
		})
	}
	for _, good := range []string{
		onKafka("ordering: none"), onKafka("ordering: key"), onKafka("kafka: {mode: share}"), onKafka("ordering: none", "kafka: {mode: share}"), onKafka("accept: [delay, priority, order, retention]"),
		onURL("kafka+tls://u:p%40@h1:9093,h2,[::1]:7?sasl=SCRAM-SHA-256"), onURL("embedded://kafka"),
	} {
		if errs, warnings := mustLoad(t, good, nil).Select(nil); len(errs) > 0 || len(warnings) > 0 {
			t.Errorf("%s: errors %v, warnings %v", good, errs, warnings)
		}
	}
}
