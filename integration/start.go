package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Kind is a kind of broker.
type Kind string

const (
	KindRedis    Kind = "redis"
	KindRabbitMQ Kind = "rabbitmq"
	KindKafka    Kind = "kafka"
	KindPostgres Kind = "postgres"
)

// ErrNone is why Start has no broker on this machine: no address is given, no container can
// run, and no server is installed.
var ErrNone = errors.New("no broker")

// Broker is a broker that runs.
type Broker struct {
	// URL is written like the url of a transport in the YAML.
	URL string
	// Used describes the broker for a log line.
	Used string

	// end stops the broker. It is nil if this package did not start it.
	end func() error
}

// Close ends the broker and removes what it has stored, unless it is shared with other
// packages or was there before.
func (b *Broker) Close() error {
	if b.end == nil {
		return nil
	}
	return b.end()
}

// Option is a choice of who starts a broker.
type Option func(*choice)

type choice struct {
	image  string
	shared bool
}

// Image names the container's image, e.g. valkey/valkey:8.1, unless the environment does.
// There is no way around an image that is asked for: a test fails where it cannot run.
func Image(name string) Option { return func(c *choice) { c.image = name } }

// Shared has all packages of one `go test` use the same container, which ends after them:
// their queues need names of their own. It changes nothing for other brokers.
func Shared() Option { return func(c *choice) { c.shared = true } }

// Redis returns the URL of a Redis that ends with the test.
func Redis(t testing.TB, options ...Option) string {
	t.Helper()
	return forTest(t, KindRedis, options)
}

// RabbitMQ returns the URL of a RabbitMQ that ends with the test.
func RabbitMQ(t testing.TB, options ...Option) string {
	t.Helper()
	return forTest(t, KindRabbitMQ, options)
}

// Kafka returns the URL of a Kafka, one node, that ends with the test.
func Kafka(t testing.TB, options ...Option) string {
	t.Helper()
	return forTest(t, KindKafka, options)
}

// Postgres returns the URL of a PostgreSQL that ends with the test. It has the tables of the
// transport and the stores, as after `consumer db migrate`.
func Postgres(t testing.TB, options ...Option) string {
	t.Helper()
	return forTest(t, KindPostgres, options)
}

func forTest(t testing.TB, kind Kind, options []Option) string {
	t.Helper()
	broker, err := Start(t.Context(), kind, options...)
	if errors.Is(err, ErrNone) {
		testserver.Missing(t, specs[kind].word, err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := broker.Close(); err != nil {
			t.Errorf("end the broker: %v", err)
		}
	})
	t.Log(broker.Used)
	return broker.URL
}

// Start is Redis, RabbitMQ, Kafka and Postgres for TestMain, where there is no test yet. The
// caller closes the broker.
func Start(ctx context.Context, kind Kind, options ...Option) (*Broker, error) {
	s, ok := specs[kind]
	if !ok {
		return nil, fmt.Errorf("there is no kind of broker %q", kind)
	}
	broker, err := s.start(ctx, options)
	if err != nil || s.prepare == nil {
		return broker, err
	}
	err = s.prepare(ctx, broker.URL)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("prepare %s: %w", broker.Used, err), broker.Close())
	}
	return broker, nil
}

// start returns the first server that is available.
func (s spec) start(ctx context.Context, options []Option) (*Broker, error) {
	if url := os.Getenv(s.variable("URL")); url != "" {
		return &Broker{URL: url, Used: s.describe(ctx, url, "from "+s.variable("URL"))}, nil
	}
	var c choice
	for _, choose := range options {
		choose(&c)
	}
	c.image = cmp.Or(os.Getenv(s.variable("IMAGE")), c.image)
	broker, failure := s.contain(ctx, cmp.Or(c.image, s.image), c.shared)
	if failure == nil {
		return broker, nil
	}
	if c.image != "" {
		return nil, fmt.Errorf("run %s in a container: %w", c.image, failure)
	}
	broker, err := s.installed(ctx)
	if errors.Is(err, ErrNone) {
		return nil, fmt.Errorf("%w: start Docker, install %s, or set %s (no container: %w)", ErrNone, s.program, s.variable("URL"), failure)
	}
	return broker, err
}

// describe is a line for logs, with what the server itself says that it is.
func (s spec) describe(ctx context.Context, url, origin string) string {
	version, err := s.ask(ctx, url)
	if err != nil {
		version = s.name + " of an unknown version"
	}
	return fmt.Sprintf("%s %s at %s", version, origin, mask.URL(url))
}
