package amqp_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
)

// load reads a process whose amqp section starts in line 7.
func load(section string) (*config.Config, error) {
	const file = "transports: {r: {url: 'amqp://h'}}\nprocesses:\n  p:\n    transport: r\n    queue: q\n    amqp:\n      %s\n"
	return config.Parse("consumer.yaml", fmt.Appendf(nil, file, section), config.Options{
		Transports: transport.Set{amqp.Transport()},
		LookupEnv:  func(name string) (string, bool) { return map[string]string{"REGION": "eu"}[name], name == "REGION" },
	})
}

func TestBindingsReachTheOptions(t *testing.T) {
	t.Parallel()
	c, err := load(`bindings:
        - {exchange: events, key: "${REGION}.*", type: topic}
        - exchange: audit
          arguments: {x-match: all, region: "${REGION}", level: 2, code: "2"}`)
	if err != nil {
		t.Fatal(err)
	}
	want := []amqp.Binding{
		{Exchange: "events", Key: "eu.*", Type: "topic"},
		{Exchange: "audit", Arguments: map[string]any{"x-match": "all", "region": "eu", "level": int64(2), "code": "2"}},
	}
	if got := c.Process("p").Options.(amqp.Options).Bindings; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	shown := config.Value{
		Key: "processes.p.amqp.bindings", Source: "consumer.yaml:7",
		Text: "[{exchange: events, key: eu.*, type: topic}, {arguments: {code: 2, level: 2, region: eu, x-match: all}, exchange: audit}]",
	}
	if !slices.Contains(c.Values(), shown) {
		t.Errorf("config show has %v", c.Values())
	}
}

func TestMistakesInBindingsHaveALine(t *testing.T) {
	t.Parallel()
	const second = "bindings:\n        - {exchange: e, type: topic}\n        - "
	for section, want := range map[string]string{
		"bindings: {exchange: e}":              "7: processes.p.amqp.bindings must be a list of sections, for example [{exchange: …}]",
		second + "e":                           "9: processes.p.amqp.bindings[1] must be a section of keys and values",
		second + "{key: k}":                    "9: processes.p.amqp.bindings[1] has no exchange",
		second + "{exchnage: e}":               `9: unknown key "exchnage" in processes.p.amqp.bindings[1]; did you mean "exchange"?`,
		second + "{exchange: f, type: topics}": "9: processes.p.amqp.bindings[1].type must be direct, topic, fanout, headers or a plugin's x-… type",
		second + "{exchange: f, key: [a, b]}":  "9: processes.p.amqp.bindings[1].key must be a single value",
		second + "{exchange: e, type: direct}": `7: processes.p.amqp.bindings is invalid: binding [1] gives exchange "e" a second type`,
	} {
		_, err := load(section)
		if got := strings.TrimPrefix(fmt.Sprint(err), "consumer.yaml:"); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", section, got, want)
		}
	}
}
