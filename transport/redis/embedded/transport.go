package embedded

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

// Transport is redis.Transport with support for embedded://redis.
func Transport() transport.Transport {
	t := redis.Transport()
	configure := t.Configure
	t.Configure = func(p transport.Process) any {
		options := configure(p)
		if brokerops.IsEmbedded(p.URL()) {
			return adapted(core.Binding{Options: options}).Options
		}
		return options
	}
	t.Embed = func() (string, func(), error) {
		d, err := New(redis.Options{})
		if err != nil {
			return "", nil, err
		}
		return d.URL(), func() { _ = d.Close(context.Background()) }, nil
	}
	return t
}
