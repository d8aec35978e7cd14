package cli

import (
	"sync"

	"github.com/goconsumer/consumer/cmd/consumer/internal/builtin"
	"github.com/goconsumer/consumer/format"
	formats "github.com/goconsumer/consumer/format/all"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

// transports returns the built-in transports followed by the program's own.
func (p *program) transports() transport.Set {
	return append(builtin.Transports(), p.opts.Transports...)
}

// formats returns the built-in formats followed by the program's own.
func (p *program) formats() []format.Format { return append(formats.Formats(), p.opts.Formats...) }

// quietClients turns off the global logger of go-redis. The driver reports the same errors.
var quietClients = sync.OnceFunc(redis.QuietClient)
