// Package builtin lists the transports that every command line has.
package builtin

import (
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
	embeddedkafka "github.com/goconsumer/consumer/transport/kafka/embedded"
	embeddedredis "github.com/goconsumer/consumer/transport/redis/embedded"
)

// Transports leaves out PostgreSQL, so that only a program that asks for it links its driver.
func Transports() transport.Set {
	return transport.Set{embeddedredis.Transport(), amqp.Transport(), embeddedkafka.Transport()}
}
