package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Delivery timeouts of a produced record.
const (
	moveTimeout    = 5 * time.Second  // retries and dead letters, which the engine sends again
	publishTimeout = 15 * time.Second // new jobs; longer than a leader election
)

// clusterOf returns the connection settings of a binding whose options are valid. Login
// and compression fall back to the driver's options.
func (d *Driver) clusterOf(b core.Binding) *cluster.Config {
	config := d.cluster
	own, _ := core.OptionsOf(b, d.options)
	for _, o := range []Options{d.options, own} {
		if o.SASL != nil {
			config.SASL = o.SASL
		} else if o.OAuth.TokenFile != "" || len(o.OAuth.TokenCommand) > 0 {
			config.SASL = d.tokens.Mechanism(o.OAuth.TokenFile, o.OAuth.TokenCommand, o.OAuth.Extensions)
		}
		if codec, ok := codecOf(o.Compression); ok {
			config.Overrides = []kgo.Opt{kgo.ProducerBatchCompression(codec)}
		}
	}
	return &config
}

func codecOf(name string) (codec kgo.CompressionCodec, ok bool) {
	codec, ok = map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[name]
	return codec, ok
}

func (d *Driver) openClient(b core.Binding, purpose string, more ...kgo.Opt) (*kgo.Client, error) {
	return d.clusterOf(b).Client(b, purpose, more...)
}

// withAdmin calls f with a temporary admin client and a context with a timeout.
func (d *Driver) withAdmin(ctx context.Context, b core.Binding, f func(context.Context, topology, *kadm.Client) error) error {
	t, err := d.topologyOf(b)
	if err != nil {
		return err
	}
	client, err := d.openClient(b, "admin")
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	return f(ctx, t, kadm.NewClient(client))
}
