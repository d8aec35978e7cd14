package config_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/debezium"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/redis"
)

func TestASettingThatWouldLoseItsOrderIsAWarning(t *testing.T) {
	t.Parallel()
	const ordered = "transport: r, ordering: key, order_by: "
	opts := config.Options{Transports: transport.Set{redis.Transport(), kafka.Transport()}, Formats: []format.Format{debezium.Format()}}
	for keys, want := range map[string]string{
		ordered + "account":                  "did you mean payload.account?",
		ordered + "paylod.account":           "did you mean payload.account?",
		ordered + "$.account.id":             "did you mean payload.account.id?",
		ordered + "'payload.id | data.id'":   "did you mean payload.data.id?",
		ordered + "Meta.tenant":              "did you mean meta.tenant?",
		ordered + "'meta.a | body.b | type'": "",
		"transport: r, fair_by: jobType":     "did you mean type?",

		"transport: k, format: debezium":                                                     "a retry can overwrite",
		"transport: k, format: debezium, ordering: key":                                      "",
		"transport: k, format: debezium, retry_order: relaxed":                               "",
		"transport: k, format: debezium, kafka: {retry_order: strict}":                       "",
		"transport: k, format: raw, mapping: {meta: {partitionKey: body.id}}":                "only for the key of the message",
		"transport: r, ordering: key, format: raw, mapping: {meta: {partitionKey: body.id}}": "",
	} {
		text := "transports: {r: {url: 'redis://127.0.0.1'}, k: {url: 'kafka://127.0.0.1'}}\nprocesses: {p: {queue: q, " + keys + "}}"
		cfg, err := config.Parse("f", []byte(text), opts)
		if err != nil {
			t.Fatal(err)
		}
		_, warnings := cfg.Select(nil)
		if !strings.Contains(warnings.Error(), want) || (len(warnings) == 0) != (want == "") {
			t.Errorf("%s: got %v, want %q", keys, warnings, want)
		}
	}
}

func TestAnOrderThatTheUserAskedForIsStrictByDefault(t *testing.T) {
	t.Parallel()
	opts := config.Options{Transports: transport.Set{redis.Transport(), kafka.Transport()}}
	for keys, want := range map[string]core.RetryOrder{
		"transport: r":                                      "",
		"transport: r, ordering: key":                       core.RetryStrict,
		"transport: r, ordering: key, retry_order: relaxed": core.RetryRelaxed,

		"transport: k, format: raw":                                  "",
		"transport: k, format: raw, ordering: key":                   core.RetryStrict,
		"transport: k, ordering: partition":                          core.RetryStrict,
		"transport: k, ordering: key, kafka: {retry_order: relaxed}": core.RetryRelaxed,
	} {
		text := "transports: {r: {url: 'redis://127.0.0.1'}, k: {url: 'kafka://127.0.0.1'}}\nprocesses: {p: {queue: q, " + keys + "}}"
		cfg, err := config.Parse("f", []byte(text), opts)
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Process("p").RetryOrder; got != want {
			t.Errorf("%s: got %q, want %q", keys, got, want)
		}
	}
}
