package consumer

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// Recommended makes a Worker or Client refuse to start without a state store and job records. It guards
// against a move to RabbitMQ or Kafka that forgets [WithState].
//
//go:noinline
func Recommended() Option {
	return newOption(func(s *settings) { s.needsStores = true })
}

// WithoutStores makes [NewWorker] and [NewClient] use only the queue. Jobs then have no records and cannot be
// cancelled, and keys, limits, schedules and workflows are refused. A store that [WithState], [WithMemoryState]
// or [WithTracking] names is still used, but brings no other.
//
//go:noinline
func WithoutStores() Option {
	return newOption(func(s *settings) { s.noStores = true })
}

// configureTracking keeps the records on the driver's server, or else on that of WithState. It follows configureState.
func (s *settings) configureTracking(cfg *config.Config, options host.Options) error {
	driver, hasDriver := options.Drivers[driverTransport], cfg.Path == ""
	if _, underTest := driver.(testdriver.TxRecorder); underTest { // Package consumertest has no server.
		return nil
	}
	server := driverTransport
	if !host.HostsStores(driver) {
		server = stateTransport
	}
	if hasDriver && !s.noStores && cfg.Tracking == nil && host.HostsStores(options.Drivers[server]) {
		cfg.Tracking = &config.Tracking{Transport: server, Prefix: config.DefaultTrackingPrefix}
	}
	switch {
	case s.noStores && !hasDriver:
		return core.Setupf("consumer.WithoutStores cannot be combined with a config file: leave state and tracking out of %s", cfg.Path)
	case !s.needsStores || (cfg.State != nil && cfg.Tracking != nil):
		return nil
	case !hasDriver:
		return core.Setupf("consumer.Recommended needs both stores: put state and tracking into %s, as consumer init does", cfg.Path)
	case s.noStores:
		return core.Setupf("consumer.Recommended needs both stores, which consumer.WithoutStores turns off: remove one of the options")
	}
	return core.Setupf(`consumer.Recommended keeps state and job records in Redis or PostgreSQL, and %T is neither: `+
		`add consumer.WithState(driver, "") with a driver from redis.Open or postgres.Open`, driver)
}
