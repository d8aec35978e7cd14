package config_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// loadHosted reads a file for a program with a handler for mail.send.
func loadHosted(t *testing.T, text string) (*config.Config, error) {
	t.Helper()
	registry := core.NewRegistry()
	if err := registry.Handle("mail.send", func(context.Context, *core.Job) error { return nil }); err != nil {
		t.Fatal(err)
	}
	return loadWith(t, text, config.Options{Registry: registry})
}

func TestMissingCapabilityOrHandlerFailsOnlyItsProcess(t *testing.T) {
	t.Parallel()
	const alternatives = "use a PostgreSQL or Redis transport, a concurrency_limit with by, or a process of its own for a busy tenant"
	const handlers = "handlers: {\"demo.*\": {log: {}}}\n"
	for name, test := range map[string]struct{ file, want string }{
		"an order on Redis":    {oneProcess("ordering: partition"), `7: processes.p.ordering cannot be partition on Redis: use key, and give the jobs that belong together one meta.partitionKey`},
		"an order by defaults": {"defaults: {ordering: queue}\n" + oneProcess(), `1: processes.p.ordering cannot be queue on Redis: use key, and give the jobs that belong together one meta.partitionKey`},
		"fairness on RabbitMQ": {onRabbit("fair_by: type"), `7: processes.p.fair_by is not supported on RabbitMQ, which delivers in the order of arrival: ` + alternatives},
		"order_by on Kafka": {onKafka("order_by: payload.id"), `7: processes.p.order_by is not supported on Kafka, where a message's place is fixed when it is published: ` +
			`use a PostgreSQL or Redis transport, or on Kafka publish each job with its key`},
		"fairness on Kafka":        {onKafka("fair_by: type"), `7: processes.p.fair_by is not supported on Kafka, which delivers in the order of arrival: ` + alternatives},
		"a cap on RabbitMQ":        {onRabbit("dead_letter: {max_len: 5}"), `7: processes.p.dead_letter.max_len cannot be kept by r, which keeps every dead letter: set 0, or dead_letter.driver: redis_list`},
		"a cap on Kafka":           {onKafka("dead_letter: {max_len: 5}"), `7: processes.p.dead_letter.max_len cannot be kept by r, which keeps every dead letter: set 0, or dead_letter.driver: redis_list`},
		"a type without a handler": {oneProcess(`types: ["mail.*", "nope.*"]`) + handlers, `7: processes.p.types: no handler is registered for "nope.*"; registered types: demo.*, mail.send`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := loadHosted(t, test.file)
			if err != nil {
				t.Fatal(err)
			}
			if errs, _ := c.Select([]string{"p"}); !slices.Equal(linesOf(errs), []string{test.want}) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(linesOf(errs), "\n"), test.want)
			}
			if errs, _ := c.Select([]string{"another"}); len(errs) > 0 {
				t.Errorf("other processes have %q", linesOf(errs))
			}
			_, err = loadHosted(t, strings.Replace(test.file, "queue: q", "queue: ''", 1))
			if got := errorLines(t, err); len(got) != 2 || !slices.Contains(got, test.want) {
				t.Errorf("beside another error there are %q", got)
			}
		})
	}
	for _, good := range []string{
		oneProcess("dead_letter: {max_len: 5}"), onRabbit("dead_letter: {driver: log_only, max_len: 5}"),
		oneProcess(`types: ["mail.*", "demo.x"]`) + handlers,
	} {
		c, err := loadHosted(t, good)
		if err != nil {
			t.Fatal(err)
		}
		if errs, _ := c.Select(nil); len(errs) > 0 {
			t.Errorf("%s: errors %q", good, linesOf(errs))
		}
	}
}

func TestKeySettingsThatContradictEachOtherAreRefused(t *testing.T) {
	t.Parallel()
	for want, keys := range map[string][]string{
		"processes.p.fair_by cannot be combined with an ordering":      {"ordering: key", "fair_by: type"},
		"processes.p.retry_order cannot be strict with ordering: none": {"retry_order: strict"},
		"processes.p.priority cannot be levels with ordering: key":     {"ordering: key", "priority: levels"},
		"processes.p.fair_by must be type, or a path":                  {"fair_by: payload..tenant"},
		"processes.p.order_by has no effect with ordering: none":       {"order_by: payload.id"},
	} {
		_, err := loadHosted(t, oneProcess(keys...))
		got := errorLines(t, err)
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q: got %q, want %q", keys, got, want)
		}
	}
}

func TestConflictWithAGoHandlerHasALine(t *testing.T) {
	t.Parallel()
	_, err := loadHosted(t, oneProcess()+"handlers:\n  mail.send: {log: {}}\n")
	if got := errorLines(t, err); !slices.Equal(got, []string{`9: handlers.mail.send: "mail.send" is registered twice`}) {
		t.Errorf("errors %q", got)
	}
}

func TestTypesAreNotCheckedWithoutARegistry(t *testing.T) {
	t.Parallel()
	if errs, warnings := mustLoad(t, oneProcess("types: [elsewhere]"), nil).Select(nil); len(errs)+len(warnings) > 0 {
		t.Errorf("errors %q, warnings %q", linesOf(errs), linesOf(warnings))
	}
}
