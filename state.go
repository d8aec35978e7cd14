package consumer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/processes"
)

// ErrDuplicate means that a job was not published because its [Unique] key is taken. The
// id that is returned with it belongs to the first job.
var ErrDuplicate = duplicate.ErrDuplicate

// RateLimit spaces the starts of a queue's jobs evenly, across all workers.
type RateLimit struct {
	// Limit is the number of jobs in each period Per.
	Limit int
	// Per defaults to one second.
	Per time.Duration
	// Burst is the number of jobs that may start at once after an idle time. The default is 1.
	Burst int
	// By gives each job type ("type") or each value of a key ("meta.tenantId", "payload.tenant.id") its own limit.
	By string
}

// ConcurrencyLimit bounds how many of a queue's jobs run at once, across all workers.
type ConcurrencyLimit struct {
	// Limit is the number of jobs that may run at once.
	Limit int
	// By gives each job type ("type") or each value of a key ("meta.tenantId", "payload.tenant.id") its own limit.
	By string
}

// stateTransport names the driver of WithState. No config file can use this name.
const stateTransport = "(state)"

// stateSettings come from WithState or WithMemoryState.
type stateSettings struct {
	inMemory bool
	driver   core.Driver
	prefix   string
}

const stateHint = "add consumer.WithState, consumer.WithMemoryState or a state section in the config file"

// WithState keeps the keys, limits, schedules and fleet data that workers share in the Redis or
// PostgreSQL of the given driver. The prefix is for Redis keys, and "" means "consumer:state". The
// driver stays yours.
//
// [NewClient] and [NewWorker] use their own driver by default, if it is one of these. With a driver for
// another broker, they keep the job records on this server too.
func WithState(driver core.Driver, prefix string) Option {
	return func(s *settings) { s.state = &stateSettings{driver: driver, prefix: prefix} }
}

// WithMemoryState is [WithState] in the memory of one Client or Worker.
func WithMemoryState() Option {
	return func(s *settings) { s.state = &stateSettings{inMemory: true} }
}

// WithoutFleet keeps a Worker from reporting its status and history to the state store, and from
// following instructions for all hosts.
func WithoutFleet() Option { return func(s *settings) { s.noFleet = true } }

// WithSchedule makes a Worker publish a job periodically. Workers that share a state store
// publish each tick once between them. Process defaults to the queue of a Worker that has only one.
func WithSchedule(entry Schedule) Option {
	return func(s *settings) { s.schedules = append(s.schedules, entry) }
}

// Unique rejects the job with [ErrDuplicate] if the queue got one of its type with the same key
// less than that job's window ago. In a transaction, the publish succeeds and a host drops the duplicate later.
func Unique(key string, window time.Duration) PublishOption {
	return func(d *draft) error {
		switch {
		case key == "" || window < time.Millisecond:
			return fmt.Errorf("a unique job needs a key and a window of at least 1ms, not %q and %s", key, window)
		case !d.hasState:
			return errors.New("unique jobs need a state store: " + stateHint)
		}
		return errors.Join(d.Job.Meta.Set("uniqueKey", keyText(key)), d.Job.Meta.Set("uniqueForMs", window.Milliseconds()))
	}
}

// IdempotencyKey discards the job if one of its type with the same key has succeeded within 24 hours, or
// within the workers' QueueConfig.IdempotencyTTL. It needs a state store.
func IdempotencyKey(key string) PublishOption {
	return func(d *draft) error {
		switch {
		case key == "":
			return errors.New("the idempotency key is empty")
		case !d.hasState && !d.hasIdempotencyTTL:
			return errors.New("idempotency keys need a state store: " + stateHint)
		}
		return d.Job.Meta.Set("idempotencyKey", keyText(key))
	}
}

// configureState selects the state store and, for a worker, checks the features that use it.
func (o *opener) configureState(cfg *config.Config, options *host.Options) error {
	if !o.noStores && storeserver.Of(options.Drivers[driverTransport]) != nil {
		cfg.State = &config.State{Transport: driverTransport, Prefix: config.DefaultStatePrefix}
	}
	if o.state != nil {
		if err := useState(o.state, cfg, options); err != nil {
			return err
		}
	}
	if cfg.State != nil && o.noFleet {
		cfg.State.NoFleet = true
	}
	if options.Role == host.RoleClient {
		return nil
	}
	for _, p := range cfg.Processes {
		if cfg.State == nil && p.NeedsState() {
			return core.Setupf("queue %s: RateLimit, ConcurrencyLimit and IdempotencyTTL need a state store: %s", p.Name, stateHint)
		}
	}
	return checkSchedules(cfg, options.Undeclared != nil)
}

func useState(state *stateSettings, cfg *config.Config, options *host.Options) error {
	if state.inMemory {
		cfg.State = &config.State{}
		return nil
	}
	cfg.State = &config.State{Transport: stateTransport, Prefix: cmp.Or(state.prefix, config.DefaultStatePrefix)}
	server := storeserver.Of(state.driver)
	if server == nil {
		return core.Setupf("WithState needs a Redis or PostgreSQL driver, not %T", state.driver)
	}
	if !server.UsesPrefix() && cfg.State.Prefix != config.DefaultStatePrefix {
		return core.Setupf("WithState: a prefix applies only to Redis: on PostgreSQL, give each application a schema of its own")
	}
	if options.Drivers == nil {
		options.Drivers = map[string]core.Driver{}
	}
	options.Drivers[stateTransport] = state.driver
	cfg.Transports = append(cfg.Transports, processes.Endpoint{Name: stateTransport})
	return nil
}

// configureSchedules adds those of WithSchedule.
func (o *opener) configureSchedules(cfg *config.Config) error {
	for _, entry := range o.schedules {
		if len(o.consume) == 1 {
			entry.Process = cmp.Or(entry.Process, o.consume[0])
		}
		if entry.Process == "" && len(o.consume) > 1 {
			return core.Setupf("schedule %s: set Schedule.Process to one of the worker's queues: %s", entry.Name, strings.Join(o.consume, ", "))
		}
		cfg.Schedules = append(cfg.Schedules, internalSchedule(entry))
	}
	return nil
}

func checkSchedules(cfg *config.Config, anyQueue bool) error {
	for i, entry := range cfg.Schedules {
		err := entry.Validate()
		switch {
		case err != nil:
			return core.Setupf("schedule %q: %s", entry.Name, err)
		case slices.ContainsFunc(cfg.Schedules[:i], func(other schedule.Schedule) bool { return other.Name == entry.Name }):
			return core.Setupf("schedule %q is defined twice", entry.Name)
		case !anyQueue && cfg.Destination(entry.Process) == nil:
			return core.Setupf("schedule %q: no process is named %q: %s", entry.Name, entry.Process, host.KnownProcesses(cfg))
		case cfg.State == nil:
			return core.Setupf("schedule %q needs a state store: %s", entry.Name, stateHint)
		}
	}
	return nil
}
