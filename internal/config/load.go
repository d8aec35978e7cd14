package config

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/schema"
)

// loader builds a Config from the entries of a file.
type loader struct {
	reader
	opts     Options
	root     section
	config   *Config
	registry *core.Registry // the program's handlers and those of the file

	// computedDefaults has the defaults that depend on other keys, by path.
	computedDefaults map[string]any
	// endpointErrors has the errors of each endpoint. They stop the processes that use it.
	endpointErrors map[string]Errors
}

// load continues after errors, so that one run shows them all.
func load(path string, body []byte, opts Options, readFile func(string) ([]byte, error), at time.Time) (*Config, error) {
	c := &Config{Path: path, snapshot: Snapshot{Path: path, Body: body, Embedded: opts.Embedded, Application: opts.Application, LoadedAt: at}}
	c.origins = map[Server]secret.Origin{}
	l := &loader{
		reader: reader{file: path, inputs: c.snapshot.record(inputs{opts.LookupEnv, readFile})},
		opts:   opts, config: c,
		computedDefaults: map[string]any{}, endpointErrors: map[string]Errors{},
	}
	l.registry = l.goHandlers()
	keys := fileKeys(opts)
	l.root = section{loader: l, key: schema.Key{Keys: keys}, parent: fileStart, own: l.readRoot(body, keys)}
	if l.root.exists() {
		l.loadSections()
	}
	if len(l.errs) > 0 {
		next, _ := c.Select(nil)
		explainInvisible(l.errs, body)
		return nil, append(l.errs, next...).sorted()
	}
	l.collectValues()
	return c, nil
}

// goHandlers returns a copy of the program's registry.
func (l *loader) goHandlers() *core.Registry {
	if l.opts.Registry == nil {
		return core.NewRegistry()
	}
	return l.opts.Registry.Clone()
}

// loadSections loads each section after those that it refers to.
func (l *loader) loadSections() {
	l.loadEndpoints()
	l.loadHandlers(l.root.at("handlers"), "", l.registry)
	l.loadTopics()
	l.loadProcesses()
	l.loadAdmin()
	l.loadNotify()
	l.loadTracking()
	l.loadState()
	l.loadWorkflows()
	l.loadSchedules()
	l.loadDatabases()
	l.reportUnusedEndpoints()
}

// addProblem records an error that stops one process. An empty name makes it a warning.
func (l *loader) addProblem(process string, errs ...Error) {
	for _, err := range errs {
		l.config.problems = append(l.config.problems, problem{err, process})
	}
}

// reference returns the value of key if it names an entry of the top-level section
// target, such as "transports". It reports a name that does not.
func (s section) reference(key, target string) (name string, ok bool) {
	name, targets := get[string](s, key), s.loader.root.at(target)
	if name == "" || targets.has(name) || s.loader.root.isInvalid(target) {
		return name, targets.child(name).exists()
	}
	s.errorf(key, "names an unknown %s %q; %s", targets.key.Each.Name, name, targets.hintFor(name))
	return name, false
}

// hintFor says what to do about a name that is not among the entries of s.
func (s section) hintFor(name string) string {
	if best, near := nearest.Of(name, s.childNames()); near {
		return fmt.Sprintf("did you mean %q?", best)
	}
	return fmt.Sprintf("name it under %s:", s.path)
}
