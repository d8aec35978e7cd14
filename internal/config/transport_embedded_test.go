package config_test

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/redis"
)

func TestEmbeddedBrokersStandInForEveryTransport(t *testing.T) {
	t.Parallel()
	c, err := loadWith(t, threeBrokers, config.Options{Embedded: true})
	if err != nil {
		t.Fatal(err)
	}
	errs, warnings := c.Select([]string{"good", "amqp"})
	want := []string{
		`7: processes.amqp.delay_tiers has no effect: rabbit is not such a transport (with --embedded, embedded Redis replaces RabbitMQ)`,
		`7: processes.amqp.amqp has no effect: rabbit is not such a transport (with --embedded, embedded Redis replaces RabbitMQ)`,
	}
	if len(errs) > 0 || !slices.Equal(linesOf(warnings)[:2], want) {
		t.Errorf("errors %q, warnings %q", linesOf(errs), linesOf(warnings))
	}
	for name, family := range map[string]string{"good": "redis", "amqp": "redis", "share": "kafka"} {
		if got := c.Process(name).Family; got != family {
			t.Errorf("%s runs on %s", name, got)
		}
	}
	for address, want := range map[string]string{
		"redis://h": "embedded://redis", "amqps://h": "embedded://redis", "kafka://h": "embedded://kafka", "kafka+tls://h": "embedded://kafka",
		"embedded://kafka": "embedded://kafka", "other://h": "embedded://redis",
	} {
		if got := all.Transports().EmbeddedURL(address); got != want {
			t.Errorf("%s becomes %s", address, got)
		}
	}
}

func TestAnEmbeddedBrokerIsASingleServerThatBeginsEmpty(t *testing.T) {
	t.Parallel()
	const file = `transports:
  r: {url: "redis://h"}
  k: {url: "kafka://h"}
  dev: {url: "embedded://kafka"}
defaults: {redis: {wait_replicas: 1}, kafka: {replication: 3, declare: none}}
processes:
  r: {transport: r, queue: q}
  k: {transport: k, queue: q}
  dev: {transport: dev, queue: q}
`
	for _, embedded := range []bool{false, true} {
		c, err := loadWith(t, file, config.Options{Embedded: embedded})
		if err != nil {
			t.Fatal(err)
		}
		if r := c.Process("r").Options.(redis.Options); (r.WaitReplicas == 0) != embedded {
			t.Errorf("embedded %v: redis is %+v", embedded, r)
		}
		if k := c.Process("k").Options.(kafka.Options); (k.Replication == 0 && k.Declare == "auto") != embedded {
			t.Errorf("embedded %v: kafka is %+v", embedded, k)
		}
		if k := c.Process("dev").Options.(kafka.Options); k.Replication != 0 || k.Declare != "auto" {
			t.Errorf("embedded://kafka is %+v", k)
		}
	}
}
