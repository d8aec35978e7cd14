package embeddedkafka

import (
	"context"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
)

// Transport is kafka.Transport with support for embedded://kafka.
func Transport() transport.Transport {
	t := kafka.Transport()
	t.Embed = func() (string, func(), error) {
		d, err := New(kafka.Options{})
		if err != nil {
			return "", nil, err
		}
		return d.URL(), func() { _ = d.Close(context.Background()) }, nil
	}
	return t
}
