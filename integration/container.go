package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/log"
	"github.com/testcontainers/testcontainers-go/wait"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// startLimit bounds the wait for a server's first answer, once its container runs.
const startLimit = 2 * time.Minute

// contain runs the image in a container, or finds the one that is shared.
func (s spec) contain(ctx context.Context, image string, shared bool) (*Broker, error) {
	quiet := testcontainers.WithLogger(log.NewNoopLogger()) // it would log each step
	docker, err := testcontainers.NewDockerProvider(quiet)
	if err != nil {
		return nil, err
	}
	defer docker.Close()
	host, binding, err := reach(ctx, docker)
	if err != nil {
		return nil, err
	}
	free, err := testserver.FreePorts(1)
	if err != nil {
		return nil, err
	}
	tie := newLeash(image, free[0], shared)
	c, err := testcontainers.Run(ctx, image, quiet, tie,
		testcontainers.WithEnv(s.settings(net.JoinHostPort(host, free[0]))),
		testcontainers.WithExposedPorts(s.port),
		// A port that Docker chooses is another one after a restart.
		testcontainers.WithHostConfigModifier(func(c *container.HostConfig) {
			c.PortBindings = network.PortMap{network.MustParsePort(s.port): {{HostIP: binding, HostPort: free[0]}}}
		}),
		testcontainers.WithWaitStrategyAndDeadline(startLimit, answer{s, host}))
	end := func() error {
		if shared {
			return nil
		}
		err := testcontainers.TerminateContainer(c, testcontainers.StopTimeout(0))
		// After an error, the leash still has to remove the container.
		if err == nil {
			tie.release()
		}
		return err
	}
	if err != nil {
		return nil, errors.Join(err, end())
	}
	// The port is looked up, because another program may have chosen that of a shared container.
	port, err := c.MappedPort(ctx, s.port)
	if err != nil {
		return nil, errors.Join(err, end())
	}
	url := s.url(net.JoinHostPort(host, port.Port()))
	return &Broker{URL: url, Used: s.describe(ctx, url, "in a container of "+c.Image), end: end}, nil
}

// reach is where this process finds published ports, and the address at Docker's machine
// that they are bound to: the loopback one, unless this process is elsewhere.
func reach(ctx context.Context, docker *testcontainers.DockerProvider) (host string, binding netip.Addr, err error) {
	host, err = docker.DaemonHost(ctx)
	if err != nil {
		return "", binding, err
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() {
		return host, ip, nil
	}
	return host, netip.IPv4Unspecified(), nil
}

// answer waits until the server answers a client: an open port may be Docker's own, and
// what a log says may be of an earlier start.
type answer struct {
	spec
	host string
}

var _ wait.Strategy = answer{}

// WaitUntilReady implements wait.Strategy.
func (a answer) WaitUntilReady(ctx context.Context, target wait.StrategyTarget) error {
	port, err := target.MappedPort(ctx, a.port)
	if err != nil {
		return err
	}
	url := a.url(net.JoinHostPort(a.host, port.Port()))
	for {
		_, err := a.ask(ctx, url)
		if err == nil {
			return nil
		}
		if state, stateErr := target.State(ctx); stateErr == nil && !state.Running {
			return fmt.Errorf("%s ended: %s", a.name, tail(ctx, target))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer: %w: %s", a.name, err, tail(context.WithoutCancel(ctx), target))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// tail is the end of what the container has printed.
func tail(ctx context.Context, target wait.StrategyTarget) string {
	logs, err := target.Logs(ctx)
	if err != nil {
		return err.Error()
	}
	defer logs.Close()
	text, err := io.ReadAll(logs)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}
