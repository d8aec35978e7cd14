// Package config, for applications, reads a config file for the three built-in transports. Its structs have a
// fixed set of keys; other keys are validated and listed by Config.Values.
//
// Deprecated: build clients and workers from a config file with package consumer, and
// add transports with cli.Options.Transports.
package config

import (
	"errors"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/internal/builtin"
	"github.com/goconsumer/consumer/core"
	formats "github.com/goconsumer/consumer/format/all"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Config is a file with every value resolved.
type Config struct {
	Path string
	// Transports, Processes and Handlers are in the order of the file. The URLs of Transports may hold passwords.
	Transports []processes.Endpoint
	Processes  []*Process
	Handlers   []Handler
	Admin      *Admin // nil = no admin server

	loaded config.Config
}

// Process is one process of the file. Spec.Options is not set: the caller builds the driver's
// options from the section for its Family.
type Process struct {
	processes.Spec
	// Enabled is false for a process that run --all skips.
	Enabled bool
	Family  string // the transport's kind: redis, amqp, kafka or a custom driver's scheme
	Redis   Redis
	AMQP    AMQP
	Kafka   Kafka
}

// Redis holds a process's redis keys.
type Redis struct {
	Prefix   string // default dq
	KeyStyle string // hashtag, plain, swoolefy; default hashtag
	// Keys override key names. An empty one keeps the name from KeyStyle.
	Keys         RedisKeys
	Lease        time.Duration // default 15s
	DelayPoll    time.Duration // default 1s
	Sweep        time.Duration // 0 = the driver's default
	Block        time.Duration // 0 = the driver's default
	Pool         int           // default 10
	WaitReplicas int           // default 0
	// DeadPrefix comes from JOB_DLQ_REDIS_PREFIX. The default is job:dead:.
	DeadPrefix string
}

// RedisKeys override the key names of the key style.
type RedisKeys struct{ Ready, Priority, Delay, Dead string }

// Handler is one entry of handlers. Exactly one of HTTP, Exec and Log is set.
type Handler struct {
	Pattern string
	HTTP    *HTTPHandler
	Exec    *ExecHandler
	Log     bool
}

// HTTPHandler posts the envelope to URL.
type HTTPHandler struct {
	URL     string        // may hold a password
	Timeout time.Duration // 0 = the process's handler_timeout alone
}

// ExecHandler runs a command.
type ExecHandler struct {
	Command []string
}

// Admin configures the admin server.
type Admin struct {
	Listen string
	Token  string // secret
}

// Value is one effective setting, formatted for display.
type Value struct {
	Key  string // e.g. processes.job-redis.concurrency
	Text string // secrets masked
	// Source is, for example, "consumer.yaml:12", "JOB_MAX_ATTEMPTS", "defaults (consumer.yaml:5)" or "built-in".
	Source string
}

// Options describe the program that loads the file.
type Options struct {
	LookupEnv func(string) (string, bool) // default os.LookupEnv
	Schemes   []string                    // URL schemes of the program's custom drivers
	// Embedded replaces every transport with an embedded broker; see the function Embedded.
	Embedded bool
	// Registry holds the program's Go handlers, to which the file's handlers are added. If it is nil,
	// Load does not check that a process's types have handlers.
	Registry *core.Registry
}

// FindPath returns flag, else $CONSUMER_CONFIG, else the file in the working directory.
// A nil lookupEnv is os.LookupEnv.
func FindPath(flag string, lookupEnv func(string) (string, bool)) string {
	return config.FindPath(flag, lookupEnv)
}

// Embedded returns the URL of the in-process broker that replaces an endpoint: Kafka
// for Kafka, Redis for everything else.
func Embedded(address string) string { return builtin.Transports().EmbeddedURL(address) }

// Load reads and checks the file. Its error is Faults, sorted by line.
func Load(path string, opts Options) (*Config, error) {
	transports := builtin.Transports()
	for _, scheme := range opts.Schemes {
		if _, known := transports.Find(scheme + "://"); !known {
			transports = append(transports, transport.Transport{Name: scheme, Schemes: []string{scheme}, DeadLetterCap: true})
		}
	}
	loaded, err := config.Load(path, config.Options{
		Transports: transports, Formats: formats.Formats(), LookupEnv: opts.LookupEnv, Embedded: opts.Embedded, Registry: opts.Registry,
	})
	if err != nil {
		errs, _ := errors.AsType[config.Errors](err)
		return nil, toFaults(errs)
	}
	return convert(loaded), nil
}

// Process returns the named process, or nil.
func (c *Config) Process(name string) *Process {
	for _, p := range c.Processes {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// Select returns the errors that keep the named processes from running, and all other problems of
// the file as warnings. nil selects every enabled process.
func (c *Config) Select(names []string) (faults, warnings Faults) {
	errs, others := c.loaded.Select(names)
	return toFaults(errs), toFaults(others)
}

// Values lists every effective value: transports, processes, handlers, the rest.
func (c *Config) Values() []Value {
	var values []Value
	for _, v := range c.loaded.Values() {
		values = append(values, Value(v))
	}
	return values
}
