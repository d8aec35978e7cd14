package app

import (
	"sync"

	"github.com/goconsumer/consumer/format"
	formats "github.com/goconsumer/consumer/format/all"
	"github.com/goconsumer/consumer/internal/embeddedkafka"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/redis"
	embeddedredis "github.com/goconsumer/consumer/transport/redis/embedded"
)

// Transports returns the built-in transports followed by the program's own. It leaves out
// PostgreSQL, so that only a program that asks for it links its driver.
func (p *Program) Transports() transport.Set {
	builtin := transport.Set{embeddedredis.Transport(), amqp.Transport(), embeddedkafka.Transport()}
	return append(builtin, p.Opts.Transports...)
}

// Formats returns the built-in formats followed by the program's own.
func (p *Program) Formats() []format.Format { return append(formats.Formats(), p.Opts.Formats...) }

// quietClients turns off the global logger of go-redis. The driver reports the same errors.
var quietClients = sync.OnceFunc(redis.QuietClient)
