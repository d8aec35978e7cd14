package config_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/transport/amqp"
)

// onRabbit is a file with one process on RabbitMQ, its own keys from line 7 on.
func onRabbit(more ...string) string {
	return onURL("amqp://127.0.0.1", more...)
}

func TestEveryAMQPKeyReachesItsField(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, onRabbit("delay_tiers: [1s, 1m30s]", "accept: [delay]", `amqp:
      queue_type: classic
      declare: passive
      delay: tiers
      prefetch: 200
      exchange: e
      routing_key: r.k
      arguments: {x-max-length: 10, x-single-active-consumer: true, x-overflow: reject-publish, plugin: "10", limit: "${LIMIT}"}
      dead_exchange: de
      dead_routing_key: dk
      dead_queue: dq`), environment{"LIMIT": "7"})
	want := amqp.Options{
		QueueType: "classic", Declare: "passive", Delay: "tiers", DelayTiers: []time.Duration{time.Second, 90 * time.Second},
		Prefetch: 200, Exchange: "e", RoutingKey: "r.k",
		Arguments: map[string]any{
			"x-max-length": int64(10), "x-single-active-consumer": true, "x-overflow": "reject-publish", "plugin": "10", "limit": "7",
		},
		DeadExchange: "de", DeadRoutingKey: "dk", DeadQueue: "dq",
	}
	p := c.Process("p")
	if p.Family != "amqp" || !reflect.DeepEqual(p.Options, want) {
		t.Errorf("%s: got\n%+v\nwant\n%+v", p.Family, p.Options, want)
	}
}

func TestAProcessOnRabbitHasDefaultsAndShowsNoOtherTransportsKeys(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, onRabbit("redis: {prefix: x}"), nil)
	want := amqp.Options{QueueType: "quorum", Declare: "auto", Delay: "tiers"}
	if got := c.Process("p").Options.(amqp.Options); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	shown := map[string]string{}
	for _, v := range c.Values() {
		shown[v.Key] = v.Text
	}
	if shown["processes.p.amqp.queue_type"] != "quorum" || shown["processes.p.redis.key_style"] != "" {
		t.Errorf("shown is %v", shown)
	}
	if _, warnings := c.Select(nil); !slices.Equal(linesOf(warnings), []string{"7: processes.p.redis has no effect: r is not such a transport"}) {
		t.Errorf("warnings %q", linesOf(warnings))
	}
}

func TestArgumentsOfDefaultsAreInheritedAsAWhole(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, "defaults: {amqp: {queue_type: classic, arguments: {x-max-length: 5}}}\n"+onRabbit(), nil)
	if got := c.Process("p").Options.(amqp.Options); got.QueueType != "classic" || got.Arguments["x-max-length"] != int64(5) {
		t.Errorf("got %+v", got)
	}
}

func TestInvalidRabbitMQSettingsAreConfigErrors(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		file string
		want string // all its errors
	}{
		"a typo":                     {onRabbit("amqp: {que_type: quorum}"), `7: unknown key "que_type" in processes.p.amqp; did you mean "queue_type"?`},
		"an unknown queue type":      {onRabbit("amqp: {queue_type: stream}"), `7: processes.p.amqp.queue_type must be quorum or classic, not "stream"`},
		"an unknown delay":           {onRabbit("amqp: {delay: tier}"), `7: processes.p.amqp.delay must be tiers or plugin or ttl, not "tier"; did you mean "tiers"?`},
		"too large a prefetch":       {onRabbit("amqp: {prefetch: 70000}"), `7: processes.p.amqp.prefetch must be a whole number from 0 to 65535`},
		"ttl without a queue":        {onRabbit("accept: [delay]", "amqp: {delay: ttl}"), `8: processes.p.amqp.delay is ttl, which needs amqp.delay_queue: the existing queue with TTL and DLX that holds retries`},
		"ttl not accepted":           {onRabbit("amqp: {delay: ttl, delay_queue: wait}"), `7: processes.p.amqp.delay is ttl, where a job waits behind ones that are due later: agree with accept: [delay], or use tiers`},
		"ttl by default":             {"defaults: {amqp: {delay: ttl, delay_queue: wait}}\n" + onRabbit(), `1: processes.p.amqp.delay is ttl, where a job waits behind ones that are due later: agree with accept: [delay], or use tiers`},
		"the queue as its own delay": {onRabbit("accept: [delay]", "amqp: {delay: ttl, delay_queue: q}"), `8: processes.p.amqp.delay_queue is also the job queue or the dead-letter queue: name the queue with TTL and DLX that holds retries`},
		"order by key":               {onRabbit("ordering: key"), `7: processes.p.ordering cannot be key on RabbitMQ: use queue (one job of the whole queue at a time) or none`},
		"a routing key alone":        {onRabbit("amqp: {routing_key: k}"), `7: processes.p.amqp.routing_key has no effect without amqp.exchange: name the exchange, or leave it out`},
		"a dead routing key alone":   {onRabbit("amqp: {dead_routing_key: k}"), `7: processes.p.amqp.dead_routing_key has no effect without amqp.dead_exchange: name the exchange, or leave it out`},
		"the queue as its own dead":  {onRabbit("amqp: {dead_queue: q}"), `7: processes.p.amqp.dead_queue is the job queue, so dead letters would run again: name another queue`},
		"a tier twice":               {onRabbit("delay_tiers: [1m, 60s]"), `7: processes.p.delay_tiers is invalid: delay tier 1m is listed twice`},
		"a tier without a unit":      {onRabbit("delay_tiers: [10]"), `7: each item of processes.p.delay_tiers needs a unit: 500ms, 30s, 5m or 1h`},
		"no tiers":                   {onRabbit("delay_tiers: []"), `7: processes.p.delay_tiers is empty: leave it out for the default, or name at least one tier`},
		"a misspelt argument":        {onRabbit("amqp: {arguments: {x-max-lenght: 5}}"), `7: the name of a queue argument "x-max-lenght" is unknown to RabbitMQ; did you mean "x-max-length"?`},
		"a fraction":                 {onRabbit("amqp: {arguments: {x-max-length: 1.5}}"), `7: processes.p.amqp.arguments.x-max-length must be a whole number, true, false or a text; write a text that looks like a number in quotes`},
		"the type as an argument":    {onRabbit("amqp: {arguments: {x-queue-type: classic}}"), `7: processes.p.amqp.arguments.x-queue-type is set by amqp.queue_type: write it there`},
		"levels of a quorum queue":   {onRabbit("amqp: {arguments: {x-max-priority: 5}}"), `7: processes.p.amqp.arguments.x-max-priority needs amqp.queue_type: classic`},
		"no delivery limit":          {onRabbit("amqp: {arguments: {x-delivery-limit: -1}}"), `7: processes.p.amqp.arguments.x-delivery-limit is -1, which RabbitMQ before 4.0 reads as 0 and then drops every requeued job; omit it for the default of 1000000`},
		"management of Redis":        {"transports:\n  r:\n    url: \"redis://h\"\n    management: \"http://h:1\"\nprocesses:\n  p: {transport: r, queue: q}\n", `4: transports.r.management has no effect on redis://: leave it out`},
		"no management URL":          {"transports:\n  r:\n    url: \"amqp://h\"\n    management: \"h:1\"\nprocesses:\n  p: {transport: r, queue: q}\n", `4: transports.r.management must be an http:// or https:// URL with a host`},
		"TLS on a plain URL":         {"transports:\n  r: {url: \"amqp://h\", tls: {insecure: true}}\nprocesses:\n  p: {transport: r, queue: q}\n", `2: transports.r.tls has no effect on amqp://: write amqps://`},
		"an invalid URL":             {onURL("amqp://h:port/"), `2: transports.r.url cannot be read: write amqp:// or amqps://user:password@host:port,host:port/vhost?heartbeat=10 and percent-encode special characters of the password and the vhost`},
		"an unknown parameter":       {onURL("amqp://h/?beat=1"), `2: transports.r.url has an unknown parameter: it takes heartbeat, connection_timeout, channel_max, frame_max, auth_mechanism, verify, cacertfile, certfile, keyfile and server_name_indication`},
		"no heartbeat":               {onURL("amqp://h/?heartbeat=soon"), `2: transports.r.url has a heartbeat that is not a number of seconds from 0 to 3600`},
		"EXTERNAL without TLS":       {onURL("amqp://h/?auth_mechanism=external"), `2: transports.r.url has auth_mechanism=external, which needs amqps:// and a client certificate`},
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
		onRabbit("priority: levels", "accept: [priority]"), onRabbit("priority: levels", "amqp: {queue_type: classic}"), onRabbit("ordering: queue", "retry_order: relaxed"),
		onRabbit("accept: [delay]", "amqp: {delay: ttl, delay_queue: wait}"),
		onURL("amqps://u:p%40@h1:5671,h2,[::1]:7/a%2Fb?heartbeat=30&connection_timeout=2000&auth_mechanism=EXTERNAL"),
	} {
		if errs, warnings := mustLoad(t, good, nil).Select(nil); len(errs) > 0 || len(warnings) > 0 {
			t.Errorf("%s: errors %v, warnings %v", good, errs, warnings)
		}
	}
}
