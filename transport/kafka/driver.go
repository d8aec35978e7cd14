package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Driver is one Kafka cluster. Each source and each publisher has a client of its own.
// It is safe for concurrent use.
type Driver struct {
	options Options
	cluster cluster.Config
	tokens  cluster.Tokens

	riskInterval time.Duration

	mu      sync.Mutex
	sources map[*source]struct{} // that are open
}

var (
	_ core.Driver    = (*Driver)(nil)
	_ core.Inspector = (*Driver)(nil)
)

// New reads a kafka:// or kafka+tls:// URL; nothing is connected yet. options are the
// defaults for bindings that bring none of their own.
func New(url string, options Options) (*Driver, error) {
	address, err := cluster.ParseURL(url)
	if err != nil {
		return nil, core.Setupf("the URL of the kafka transport %v", err)
	}
	return newDriver(cluster.Config{Address: address, TLS: options.TLS}, options)
}

// NewFromOptions returns a driver that connects with franz-go options, such as those
// that (*kgo.Client).Opts returns: seed brokers, TLS, dialer, SASL, hooks and logger.
// Producer, consumer and group options are ignored, because the delivery guarantees
// depend on the driver's own. Options.TLS is not used.
func NewFromOptions(client []kgo.Opt, options Options) (*Driver, error) {
	custom := []kgo.Opt{}
	for _, opt := range client {
		switch opt.(type) {
		case kgo.ProducerOpt, kgo.ConsumerOpt, kgo.GroupOpt:
		default:
			custom = append(custom, opt)
		}
	}
	if err := kgo.ValidateOpts(custom...); err != nil {
		return nil, core.Setupf("invalid franz-go options: %v", err)
	}
	return newDriver(cluster.Config{Custom: custom}, options)
}

func newDriver(config cluster.Config, options Options) (*Driver, error) {
	options = options.withDefaults()
	if err := options.check(); err != nil {
		return nil, err
	}
	return &Driver{options: options, cluster: config, riskInterval: core.RiskCheckInterval, sources: map[*source]struct{}{}}, nil
}

// Close implements core.Driver. What has connections was closed before.
func (d *Driver) Close(context.Context) error { return nil }

// optionsOf are the binding's own options, or the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	return o, o.check()
}

// opened notes a source that is open, or no more.
func (d *Driver) opened(s *source, open bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if open {
		d.sources[s] = struct{}{}
	} else {
		delete(d.sources, s)
	}
}

// inFlight is how much the driver's sources of a group have handed out; known is false
// when it has none.
func (d *Driver) inFlight(t topology) (n int64, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for s := range d.sources {
		if s.topology.Topic == t.Topic && s.topology.Group == t.Group {
			s.mu.Lock()
			n, known = n+int64(s.inFlight), true
			s.mu.Unlock()
		}
	}
	return n, known
}

// CheckURL says what is wrong with a transport's URL, as the rest of a sentence
// that begins with its name ("has no host"). It shows nothing that may be a password.
func CheckURL(text string) error {
	_, err := cluster.ParseURL(text)
	return err
}
