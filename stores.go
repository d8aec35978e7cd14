package consumer

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/tracking"
)

// Recommended makes a Worker or Client refuse to start without a state store and job records. It guards
// against a move to RabbitMQ or Kafka that forgets [WithState].
func Recommended() Option {
	return func(s *settings) { s.needsStores = true }
}

// WithoutStores makes [NewWorker] and [NewClient] use only the queue. Jobs then have no records and cannot be
// cancelled, and keys, limits, schedules and workflows are refused. A store that [WithState], [WithMemoryState]
// or [WithTracking] names is still used, but brings no other.
func WithoutStores() Option {
	return func(s *settings) { s.noStores = true }
}

// trackingSettings come from WithTracking.
type trackingSettings struct {
	store   tracking.Store
	options tracking.Options
}

func useTrackingStore(cfg *config.Config, store tracking.Store, options tracking.Options) error {
	if store == nil {
		return core.Setupf("WithTracking: the store is nil")
	}
	if p := options.OnOutage; p != "" && p != tracking.OutageRun && p != tracking.OutageWait {
		return core.Setupf("WithTracking: OnOutage must be run or wait, not %q", p)
	}
	if err := options.CheckIndex(); err != nil {
		return core.Setupf("WithTracking: Index: %s", err)
	}
	cfg.Tracking = &config.Tracking{Options: options, Store: store}
	return nil
}

// configureTracking keeps the records in the store of WithTracking, or on the driver's server, or else on that of WithState. It follows configureState.
func (o *opener) configureTracking(cfg *config.Config, options host.Options) error {
	if o.tracking != nil {
		if err := useTrackingStore(cfg, o.tracking.store, o.tracking.options); err != nil {
			return err
		}
	}
	driver, hasDriver := options.Drivers[driverTransport], cfg.Path == ""
	if _, underTest := driver.(testdriver.TxRecorder); underTest { // Package consumertest has no server.
		return nil
	}
	server := driverTransport
	if storeserver.Of(driver) == nil {
		server = stateTransport
	}
	if hasDriver && !o.noStores && cfg.Tracking == nil && storeserver.Of(options.Drivers[server]) != nil {
		cfg.Tracking = &config.Tracking{Transport: server, Prefix: config.DefaultTrackingPrefix}
	}
	switch {
	case o.noStores && !hasDriver:
		return core.Setupf("consumer.WithoutStores cannot be combined with a config file: leave state and tracking out of %s", cfg.Path)
	case !o.needsStores || (cfg.State != nil && cfg.Tracking != nil):
		return nil
	case !hasDriver:
		return core.Setupf("consumer.Recommended needs both stores: put state and tracking into %s, as consumer init does", cfg.Path)
	case o.noStores:
		return core.Setupf("consumer.Recommended needs both stores, which consumer.WithoutStores turns off: remove one of the options")
	}
	return core.Setupf(`consumer.Recommended keeps state and job records in Redis or PostgreSQL, and %T is neither: `+
		`add consumer.WithState(driver, "") with a driver from redis.Open or postgres.Open`, driver)
}
