package consumer

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// Recommended gives [NewWorker] and [NewClient] the retries and stores of consumer init. A failing
// job gets 25 attempts over more than two days, with delays that double from 1 s up to 6 h. A job
// without a handler waits as long for a deploy. The state and the job records are kept on the driver's
// Redis or PostgreSQL. Pass it to both workers and clients, so that a job is listed from the moment that it is published.
//
// [WithState], [WithTracking] and the retry fields of [WithQueue] override it, in any order. With a driver
// for another broker, add [WithState]: its server then holds both stores.
//
//go:noinline
func Recommended() Option {
	return newOption(func(s *settings) { s.recommended = true })
}

// queueConfig returns the settings of a queue, with the retry policy of Recommended in its zero fields.
func (s *settings) queueConfig(name string) QueueConfig {
	queue := s.queues[name]
	if !s.recommended {
		return queue
	}
	queue.Retry = queue.retryPolicyFrom(config.RecommendedRetry())
	if queue.Retry.BaseDelay == 0 { // QueueConfig would take zero for the default.
		queue.Retry.BaseDelay = NoDelay
	}
	return queue
}

// queueProcess returns the process of a queue on the driver of NewWorker or NewClient.
func (s *settings) queueProcess(name string, driver core.Driver) *config.Process {
	process := newProcess(s.queueConfig(name), name, driver, s.logger)
	process.RetryIsAssumed = s.recommended && s.queues[name].Retry == RetryPolicy{}
	process.WaitUnregistered = s.recommended && !process.RetryUnregistered && !process.SkipUnregistered
	return process
}

// configureRecommendedTracking turns tracking on, unless WithTracking has. It follows configureState.
func (s *settings) configureRecommendedTracking(cfg *config.Config, options host.Options) error {
	driver := options.Drivers[driverTransport]
	_, underTest := driver.(testdriver.TxRecorder) // Package consumertest has no server.
	hasBothStores := cfg.Tracking != nil && cfg.State != nil
	if !s.recommended || underTest || hasBothStores {
		return nil
	}
	server := driverTransport
	if !host.HostsStores(driver) {
		server = stateTransport
	}
	if !host.HostsStores(options.Drivers[server]) {
		return core.Setupf(`consumer.Recommended keeps state and job records in Redis or PostgreSQL, and %T is neither: `+
			`add consumer.WithState(driver, "") with a driver from redis.Open or postgres.Open`, driver)
	}
	cfg.Tracking = &config.Tracking{Transport: server, Prefix: config.DefaultTrackingPrefix}
	return nil
}
