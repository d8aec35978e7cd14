package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// spec is what is different from one kind of broker to the next.
type spec struct {
	// name is the broker's name as people write it.
	name string
	// word names the broker in CONSUMER_REQUIRE_BROKERS.
	word string
	// image is the public container image.
	image string
	// port is the port for clients, inside the container.
	port string
	// program is the executable of an installed server.
	program string

	// settings are the container's environment; clients reach it at address.
	settings func(address string) map[string]string
	url      func(address string) string
	// version asks the server what it is; the error is nil once it serves clients. It
	// takes askLimit at most.
	version func(ctx context.Context, url string) (string, error)
	// prepare, if set, makes a server that answers usable as a transport. It can be repeated.
	prepare func(ctx context.Context, url string) error
	// run starts the installed server with its files in dir.
	run func(dir string) (url string, stop func(), err error)
}

var specs = map[Kind]spec{
	KindRedis:    redisSpec,
	KindRabbitMQ: rabbitmqSpec,
	KindKafka:    kafkaSpec,
	KindPostgres: postgresSpec,
}

// askLimit bounds the wait for one answer.
const askLimit = 5 * time.Second

// ask is version, for as long as one answer may take.
func (s spec) ask(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return s.version(ctx, url)
}

// variable is the name of the broker's variable in the environment.
func (s spec) variable(suffix string) string {
	return "CONSUMER_IT_" + strings.ToUpper(s.name) + "_" + suffix
}

// installed runs the server that is installed on this machine.
func (s spec) installed(ctx context.Context) (*Broker, error) {
	dir, err := os.MkdirTemp("", "consumer-it-")
	if err != nil {
		return nil, err
	}
	url, stop, err := s.run(dir)
	if err != nil {
		os.RemoveAll(dir)
		if errors.Is(err, exec.ErrNotFound) {
			return nil, ErrNone
		}
		return nil, fmt.Errorf("start %s: %w", s.program, err)
	}
	return &Broker{URL: url, Used: s.describe(ctx, url, "installed here"), end: func() error {
		stop()
		return os.RemoveAll(dir)
	}}, nil
}
