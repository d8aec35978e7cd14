// Package config loads the YAML config file. It resolves every value and reports
// every error with its line. It knows no broker: transports bring their own keys.
//
// Loading has two steps. The reader checks the YAML against the keys in keys.go and
// builds a tree of entries. The loader turns that tree into a Config and checks the
// rules that span several keys.
package config

import (
	"os"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Config is a file with every value resolved. Lists are in file order.
type Config struct {
	Path       string
	Transports []processes.Endpoint // may hold passwords
	Processes  []*Process
	Topics     []*Process // Each has a Topic.
	Handlers   []Handler
	Admin      *Admin // nil: no admin server
	NotifyURL  string // It is a secret. Empty means off.

	// NotifyDetails lets posts quote errors, keys and job ids.
	NotifyDetails bool
	NotifyFormat  NotifyFormat
	Tracking      *Tracking // nil: off
	State         *State    // nil: no state store
	Workflows     Workflows
	Schedules     []schedule.Schedule
	Databases     []Database
	Outbox        Outbox

	// positions has the index of each process as it was loaded. A caller may have changed Processes since.
	positions map[string]int
	problems  []problem
	values    []Value
	snapshot  Snapshot
	origins   map[Server]secret.Origin
}

// Options describe the program that loads the file.
type Options struct {
	Transports transport.Set
	Formats    []format.Format
	LookupEnv  func(string) (string, bool) // default os.LookupEnv
	// Embedded configures every process for an embedded broker. Config.Transports keeps
	// the URLs of the file; see transport.Set.EmbeddedURL.
	Embedded bool
	// Registry has the program's Go handlers. If it is nil, the types of a process are
	// not checked against the handlers.
	Registry *core.Registry
	// Partial accepts a file that also uses transports which the program does not link.
	// Select then fails only for the processes on those transports.
	Partial bool
	// Databases check the database URLs of their dialects.
	Databases []database.Driver
	// Application is a config that an application has derived from its own. The file only adds to it.
	Application []byte
}

// FindPath returns flag, else $CONSUMER_CONFIG, else the file in the working directory.
// A nil lookupEnv is os.LookupEnv.
func FindPath(flag string, lookupEnv func(string) (string, bool)) string {
	if flag != "" {
		return flag
	}
	if lookupEnv == nil {
		lookupEnv = os.LookupEnv
	}
	if path, _ := lookupEnv("CONSUMER_CONFIG"); path != "" {
		return path
	}
	for _, path := range []string{"consumer.yaml", "consumer.yml"} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return "consumer.yaml"
}

// Load reads and checks a file. Its error is Errors.
func Load(path string, opts Options) (*Config, error) {
	body, err := secret.ReadFile(path)
	if err != nil {
		return nil, Errors{{File: path, Text: "can't be read (" + reason(err) + "); name the file with --config or $CONSUMER_CONFIG"}}
	}
	return Parse(path, body, opts)
}

// Parse is Load for the text of a file, in UTF-8 without a byte order mark.
func Parse(path string, body []byte, opts Options) (*Config, error) {
	if opts.LookupEnv == nil {
		opts.LookupEnv = os.LookupEnv
	}
	return load(path, body, opts, secret.ReadFile, time.Now())
}

// Process returns the named process, or nil.
func (c *Config) Process(name string) *Process {
	process, _ := slicex.Find(c.Processes, func(p *Process) bool { return p.Name == name })
	return process
}

// Select returns the problems that keep the named processes from running as errs, and
// all other problems of the file as warnings. nil names every enabled process.
func (c *Config) Select(names []string) (errs, warnings Errors) {
	selected := map[string]bool{}
	for _, p := range c.Destinations() {
		runsByDefault := names == nil && p.Enabled
		selected[p.Name] = runsByDefault || slices.Contains(names, p.Name)
	}
	for _, p := range c.problems {
		if selected[p.process] {
			errs = append(errs, p.err)
		} else {
			warnings = append(warnings, p.err)
		}
	}
	return errs.sorted(), warnings.sorted()
}

// HasApplication reports whether c was loaded with Options.Application.
func (c *Config) HasApplication() bool { return c.snapshot.Application != nil }

// Values lists every effective value.
func (c *Config) Values() []Value { return c.values }
