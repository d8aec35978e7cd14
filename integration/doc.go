// Package integration gives tests a real broker, with nothing set up before:
//
//	func TestOrdersAreShipped(t *testing.T) {
//		url := integration.RabbitMQ(t) // as the YAML takes it: amqp://guest:guest@127.0.0.1:17012/
//		…
//	}
//
// Redis, RabbitMQ, Kafka and Postgres take the first of these that there is:
//
//   - the address in the environment: CONSUMER_IT_REDIS_URL, CONSUMER_IT_RABBITMQ_URL,
//     CONSUMER_IT_KAFKA_URL, CONSUMER_IT_POSTGRES_URL;
//   - a container of its own, where Docker answers, or Podman by DOCKER_HOST, from the
//     public image or the one that Image or CONSUMER_IT_REDIS_IMAGE (_RABBITMQ_, _KAFKA_,
//     _POSTGRES_) names;
//   - the server that is installed on this machine: redis-server, rabbitmq-server, Kafka's
//     kafka-server-start and kafka-storage, or postgres and initdb.
//
// Postgres creates the tables of the transport and the stores, also at an address from the environment.
//
// The test's log says in one line which it was, and the server's version. Where there is
// none the test is skipped, or fails if CONSUMER_REQUIRE_BROKERS, a list of redis, amqp,
// kafka and postgres, names the broker.
//
// Works on Linux and macOS. A broker takes from half a second (Redis) to ten seconds (RabbitMQ) to start. Tests of one
// package share one by Start in TestMain; packages share one by the option Shared.
//
// Containers and their volumes are removed with the test, and also after a panic, Ctrl-C or
// a kill of the test process: by testcontainers' Ryuk, or, where TESTCONTAINERS_RYUK_DISABLED
// is true, by a small process beside the test, which needs docker or podman in PATH.
package integration
