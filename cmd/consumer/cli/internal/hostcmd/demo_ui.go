package hostcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/shop"
	"github.com/goconsumer/consumer/internal/base/usertoken"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes/admin"
)

// demoHosts is the number of hosts that the demo runs in its one OS process.
const demoHosts = 3

// demoUI serves the dashboard over sample traffic until ctx ends.
func demoUI(ctx context.Context, p *app.Program, out io.Writer, listen string) error {
	defer shareEmbeddedBrokers(p)()
	var tasks []func(context.Context) error
	var service *wiring.Service
	var err error
	restock := new(shop.Restock)
	for i := range demoHosts {
		service, err = openDemo(p, shop.Config, restock.Registry)
		if err != nil {
			return err
		}
		defer service.Close()
		// One member of the consumer group is enough, and starts without a rebalance.
		picked := slices.DeleteFunc(slices.Clone(service.Config().Processes), func(p *config.Process) bool { return p.Family == "kafka" && i < demoHosts-1 })
		running, err := service.Runner.NewHost(picked, host.RunOptions{Version: p.Version().Version})
		if err != nil {
			return err
		}
		tasks = append(tasks, running.Run)
	}
	if err := shop.Seed(ctx, service); err != nil && ctx.Err() == nil {
		return err
	}
	server, err := listenDemo(service, listen)
	if err != nil {
		return err
	}
	// At a terminal, the server has printed its sign-in link.
	if !app.IsTerminal(p.Process.Stderr) {
		fmt.Fprintf(out, "Dashboard: http://%s/\n%s\n", observe.AdminAddress(server.Addr()), signInAdvice())
	}
	fmt.Fprintf(out, "%d hosts are running sample jobs and workflows on an embedded Redis and an embedded Kafka. "+
		"The history before now is made up. Press Ctrl-C to stop.\n", demoHosts)
	return runUntilOneEnds(ctx, append(tasks, server.Serve,
		func(ctx context.Context) error { return shop.Publish(ctx, service.Publishers) },
		func(ctx context.Context) error { return restock.Submit(ctx, service.Workflows) }))
}

// signInAdvice stands in for the server's log, which the demo discards.
func signInAdvice() string {
	_, path, err := usertoken.Ensure()
	if err != nil {
		return fmt.Sprintf("To sign in, run the demo in a terminal. Its token could not be stored: %v", err)
	}
	return "Sign in with the token in " + path
}

// shareEmbeddedBrokers makes all services that the program opens use the same embedded brokers.
// stop ends the brokers; call it after the services are closed.
func shareEmbeddedBrokers(p *app.Program) (stop func()) {
	var mu sync.Mutex
	urls, stops := map[string]string{}, []func(){}
	for _, kind := range p.Transports() {
		embed := kind.Embed
		if embed == nil {
			continue
		}
		kind.Embed = func() (string, func(), error) {
			mu.Lock()
			defer mu.Unlock()
			if urls[kind.Name] == "" {
				url, stop, err := embed()
				if err != nil {
					return "", nil, err
				}
				urls[kind.Name], stops = url, append(stops, stop)
			}
			return urls[kind.Name], func() {}, nil
		}
		// A later transport replaces an earlier one with the same scheme.
		p.Opts.Transports = append(slices.Clip(p.Opts.Transports), kind)
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func runUntilOneEnds(ctx context.Context, tasks []func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	errs := wait.All(tasks, func(task func(context.Context) error) error {
		defer stop()
		return task(ctx)
	})
	return errors.Join(errs...)
}

// listenDemo listens on the given address, or else on the usual port or any free one.
func listenDemo(service *wiring.Service, listen string) (*admin.Server, error) {
	if listen == "" {
		if server, err := listenAdmin(service, config.Admin{Listen: config.DefaultAdminListen}); err == nil {
			return server, nil
		}
		listen = "127.0.0.1:0"
	}
	return listenAdmin(service, config.Admin{Listen: listen})
}
