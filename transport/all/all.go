// Package all, for applications, lists the built-in transports. Importing it links all four broker clients and
// the embedded brokers; import a single transport for a smaller program.
package all

import (
	"github.com/goconsumer/consumer/internal/embeddedkafka"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/postgres"
	embeddedredis "github.com/goconsumer/consumer/transport/redis/embedded"
)

// Transports returns Redis, RabbitMQ, Kafka and PostgreSQL.
func Transports() transport.Set {
	return transport.Set{embeddedredis.Transport(), amqp.Transport(), embeddedkafka.Transport(), postgres.Transport()}
}
