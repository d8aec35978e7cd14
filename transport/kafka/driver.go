package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
)

// credentialsHolder keeps the embedded field unexported.
type credentialsHolder = secret.Holder

// Driver connects to one Kafka cluster. Its processes share the clients for administrative requests
// and for idle partitions. Group members and producers are their own. It is safe for concurrent use.
type Driver struct {
	credentialsHolder
	options Options
	cluster cluster.Config
	tokens  cluster.Tokens
	sources group.Registry
	logins  logins

	riskInterval time.Duration
}

var _ core.Driver = (*Driver)(nil)

// Open returns a driver for a kafka:// or kafka+tls:// URL without connecting. options apply to
// bindings that have none.
func Open(url string, options Options) (*Driver, error) {
	options.Credentials = cmp.Or(options.Credentials, new(secret.Credentials))
	config, err := cluster.FromURL(url, options.TLS, options.Credentials)
	if err != nil {
		return nil, core.Setupf("the URL of the kafka transport %v", err)
	}
	return newDriver(config, options)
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
	options.Credentials = new(secret.Credentials)
	return newDriver(cluster.Config{Custom: custom}, options)
}

func newDriver(config cluster.Config, options Options) (*Driver, error) {
	options = options.withDefaults()
	if err := options.validate(); err != nil {
		return nil, err
	}
	return &Driver{
		credentialsHolder: secret.Hold(options.Credentials),
		options:           options, cluster: config, tokens: cluster.Tokens{Owner: options.Credentials}, riskInterval: riskcheck.Interval,
	}, nil
}

// Close implements core.Driver. It closes the connections that Inspect keeps for its next call.
// The others close with the last source or publisher that uses them.
func (d *Driver) Close(context.Context) error {
	d.logins.close()
	return nil
}

// checkURL validates a transport URL. The error text has no subject, as in "has no host", and
// never contains the password.
func checkURL(text string) error {
	_, err := cluster.ParseURL(text)
	return err
}
