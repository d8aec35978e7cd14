package e2e

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// Broker is one kind of broker with the queues of one test, seen from outside.
type Broker interface {
	// URL is the transport's URL.
	URL() string
	// Transport is the transport's name in a translated config: redis, rabbit, kafka or pg.
	Transport() string
	// Queue is the broker's name for a queue. Kafka topics get a suffix that is unique to the test.
	Queue(name string) string
	// Translate rewrites a config for this broker. The config must be laid out like
	// PlayConfig, with "REDIS" as the URL.
	Translate(config string) string
	// Push stores bodies as a foreign producer would.
	Push(t *testing.T, queue string, bodies []string)
	// PushDead stores dead letters, oldest first, with the reason exhausted. A body need not be an
	// envelope.
	PushDead(t *testing.T, queue string, bodies []string)
	// Counts returns the numbers of ready jobs and dead letters.
	Counts(t *testing.T, queue string) (ready, dead int)
	// Contents lists the jobs of a queue that has no consumer.
	Contents(t *testing.T, queue string) Contents
	// DeadLetters are a queue's dead letters, oldest first.
	DeadLetters(t *testing.T, queue string) []DeadLetter
	// empty returns a function that reports whether the queue is empty, including jobs in flight. runs
	// returns the number of runs recorded so far.
	empty(t *testing.T, queue string, runs func() int) func() bool
	// CanPeek reports whether Contents leaves jobs unchanged, and so may be called between two
	// workers.
	CanPeek() bool
	// Addr is the broker's host:port.
	Addr() string
	// Proxy returns a proxy for Addr that lasts until the test ends.
	Proxy(t *testing.T) *testproxy.Proxy
	// DeadLettersAtomically reports whether storing a dead letter and settling its job are one step,
	// so that a kill cannot duplicate the dead letter.
	DeadLettersAtomically() bool
	// ReplaysAtomically reports whether replaying a job and removing its dead letter are one step, so
	// that an interruption cannot duplicate the job.
	ReplaysAtomically() bool
}

// DeadLetter is a dead letter as the broker stores it.
type DeadLetter struct {
	ID, Reason, Err, Queue, Process, Transport string
	At                                         int64
	Body                                       string // the job's original bytes
}

// variants are the brokers by subtest name. RabbitMQ 4, the newest PostgreSQL and PgBouncer run in the
// full tier only.
var variants = map[string]func(t *testing.T) Broker{
	"Redis":            func(t *testing.T) Broker { return NewRedis(testredis.Start(t)) },
	"RedisCluster":     func(t *testing.T) Broker { return NewRedisCluster(t) },
	"RabbitMQ":         func(t *testing.T) Broker { return NewRabbitMQ(t, testrabbit.V3, "quorum") },
	"RabbitMQClassic":  func(t *testing.T) Broker { return NewRabbitMQ(t, testrabbit.V3, "classic") },
	"RabbitMQ4":        func(t *testing.T) Broker { return NewRabbitMQ(t, testrabbit.V4, "quorum") },
	"RabbitMQ4Classic": func(t *testing.T) Broker { return NewRabbitMQ(t, testrabbit.V4, "classic") },
	"Kafka":            func(t *testing.T) Broker { return NewKafka(t) },
	"KafkaShare":       func(t *testing.T) Broker { return NewKafkaShare(t, 4) },
	"PostgreSQL":       func(t *testing.T) Broker { return NewPostgres(t, testsql.Postgres) },
	"NewestPostgreSQL": func(t *testing.T) Broker { return NewPostgres(t, testsql.NewestPostgres) },
	"PgBouncer":        func(t *testing.T) Broker { return NewPostgres(t, testsql.PgBouncer) },
}

// Open returns the named variant.
func Open(t *testing.T, name string) Broker {
	t.Helper()
	open, ok := variants[name]
	if !ok {
		t.Fatalf("unknown broker variant %q", name)
	}
	return open(t)
}

// On runs a parallel subtest on each of the named variants.
func On(t *testing.T, test func(t *testing.T, b Broker), names ...string) {
	t.Helper()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, Open(t, name))
		})
	}
}

// EachBroker runs a parallel subtest on Redis, and in the full tier on the other three brokers.
func EachBroker(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	On(t, test, "Redis")
	if testenv.IsFull() {
		On(t, test, "RabbitMQ", "Kafka", "PostgreSQL")
	}
}

// EachBrokerInEveryTier runs a parallel subtest on all four brokers. Use it where each has code of its own
// that neither the conformance kit nor another test of the default tier reaches.
func EachBrokerInEveryTier(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	On(t, test, "Redis", "RabbitMQ", "Kafka", "PostgreSQL")
}

// EachPostgres runs a parallel subtest on each PostgreSQL release, and behind PgBouncer.
func EachPostgres(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	On(t, test, "PostgreSQL", "NewestPostgreSQL", "PgBouncer")
}

// EachKeyed runs a parallel subtest on Redis and PostgreSQL, and in the full tier on a Cluster and behind PgBouncer.
func EachKeyed(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	On(t, test, "Redis", "PostgreSQL")
	if testenv.IsFull() {
		On(t, test, "RedisCluster", "PgBouncer")
	}
}

// EachVersion runs a parallel subtest on all four brokers, and in the full tier on their other releases.
func EachVersion(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	On(t, test, "Redis", "RabbitMQ", "Kafka", "RabbitMQ4", "RabbitMQ4Classic")
	EachPostgres(t, test)
}

// EachRabbitMQ runs a parallel subtest on each RabbitMQ release and queue type.
func EachRabbitMQ(t *testing.T, test func(t *testing.T, b *RabbitMQ)) {
	t.Helper()
	On(t, func(t *testing.T, b Broker) { test(t, b.(*RabbitMQ)) }, "RabbitMQ", "RabbitMQ4", "RabbitMQ4Classic")
}
