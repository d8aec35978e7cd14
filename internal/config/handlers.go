package config

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport/schema"
)

// Handler is one entry of the handlers section. Exactly one kind is set.
type Handler struct {
	Pattern string
	// Process is empty for an entry of the top-level section.
	Process string
	HTTP    *HTTPHandler
	Exec    *ExecHandler
	// Worker has no Logger yet.
	Worker *builtin.WorkerConfig
	Log    bool

	WorkerBulk *core.BulkOptions // nil: one job per call
	// WorkerOrder has the processes that get a free worker before the others, the first one first.
	WorkerOrder []string
}

// String names the entry in messages.
func (h Handler) String() string {
	if h.Process == "" {
		return h.Pattern
	}
	return h.Pattern + " of process " + h.Process
}

// HandlersOf returns the entries that a process has: its own, or else those of the top-level section.
func (c *Config) HandlersOf(process string) []Handler {
	if !c.HasOwnHandlers(process) {
		process = ""
	}
	return slices.DeleteFunc(slices.Clone(c.Handlers), func(h Handler) bool { return h.Process != process })
}

// HasOwnHandlers reports whether a process has a handlers section.
func (c *Config) HasOwnHandlers(process string) bool {
	return process != "" && slices.ContainsFunc(c.Handlers, func(h Handler) bool { return h.Process == process })
}

// HTTPHandler posts the envelope to URL.
type HTTPHandler struct {
	URL      string        // may hold a password
	Timeout  time.Duration // 0 means only the process's handler_timeout applies
	Result   builtin.ResultMode
	Header   http.Header       // may hold secrets
	Bulk     *core.BulkOptions // nil: one request per job
	TLS      processes.TLS
	TLSError string // stops a host, but not a program that only publishes or inspects
}

// ExecHandler runs a command for each job.
type ExecHandler struct {
	Command []string
}

func handlersKey() schema.Key {
	command := schema.Key{Name: "command", List: schema.NonEmpty(), Unexpanded: true, Doc: "Program and arguments. No shell is involved."}
	kinds := []schema.Key{
		{Name: "http", Doc: "Post each job to a URL.", Optional: true, Keys: []schema.Key{
			{Name: "url", Type: httpURL(), Doc: "Endpoint that receives the envelope."},
			{Name: "timeout", Type: schema.Duration(time.Millisecond), Doc: "Time limit of one request."},
			{Name: "result", Type: schema.Enum("auto", "body", "code"), Default: "auto",
				Doc: "What decides the result: a status in the body, the status code, or (auto) the body if it has a status."},
			{Name: "headers", Doc: "Request headers, such as Authorization. Their values are masked.", Each: &schema.Key{
				Name: "header", NameType: schema.Pattern("^[\\w!#$%&'*+.^`|~-]+$", "is not a valid header name"), Secret: true,
				Type: schema.Pattern(`^\P{Cc}*\s*$`, "must not contain line breaks or other control characters"),
			}},
			bulkKey("Post several jobs in one request, as a JSON array.", "request"),
			tlsKey(),
		}},
		{Name: "exec", Doc: "Run a command for each job.", Keys: []schema.Key{command}},
		{Name: "worker", Doc: "Send jobs to a pool of long-lived child processes.", Optional: true, Keys: []schema.Key{
			command,
			{Name: "socket", Type: schema.NonEmpty(), Doc: "Unix socket of an application whose own processes are the workers. With a socket, only `consumer debug` runs worker.command."},
			{Name: "count", Type: schema.Int(1, 1024), Default: 4, Doc: "Number of workers in the pool."},
			{Name: "concurrency", Type: schema.Int(1, 10_000), Default: 1, Doc: "Jobs or bulk calls at once in each worker. Needs the Node or Python library."},
			{Name: "order", List: schema.Name(), Doc: "Processes that get a free worker before the others, in order of precedence. By default they take turns."},
			bulkKey("Send several jobs in one call.", "call"),
			{Name: "max_jobs", Type: schema.Int(0, 1<<31-1), Default: 0, Doc: "Jobs after which a worker is replaced; 0 means never. With a value above 1, the worker keeps taking jobs until its replacement is ready."},
			{Name: "max_failures", Type: schema.Int(0, 1000), Default: 5, Doc: "Different jobs that fail in a row before their worker is replaced; 0 means never."},
			{Name: "max_memory", Type: schema.Size(1 << 20), Doc: "Resident memory above which a worker is replaced after its job. Linux only."},
			{Name: "boot_timeout", Type: schema.Duration(time.Millisecond), Default: time.Minute, Doc: "How long a new worker may take to become ready."},
		}},
		{Name: "log", Doc: "Log each job and succeed.", Keys: []schema.Key{}},
	}
	return schema.Key{Name: "handlers", Doc: "Handlers by job type or pattern, in addition to those registered in Go.",
		Each: &schema.Key{Name: "handler", NameType: schema.NonEmpty(), Keys: kinds}}
}

// ownHandlersKey is handlersKey inside a process.
func ownHandlersKey() schema.Key {
	key := handlersKey()
	key.Doc = "Handlers for this process only, in place of the top-level section. Its entries have the same keys."
	return key
}

func bulkKey(doc, unit string) schema.Key {
	return schema.Key{Name: "bulk", Optional: true, Doc: doc, Keys: []schema.Key{
		{Name: "size", Type: schema.Int(1, bounds.MaxBulkSize), Default: 100, Doc: "Most jobs in one " + unit + "."},
		{Name: "wait", Type: schema.Duration(time.Millisecond), Default: 100 * time.Millisecond, Doc: "How long the first job waits for others; at most 1m."},
		{Name: "max_bytes", Type: schema.Size(1), Default: bounds.DefaultBulkBytes, Doc: "Most bytes of jobs in one " + unit + ". A larger job is sent alone."},
	}}
}

// loadBulk returns nil if the section is absent.
func loadBulk(s section) *core.BulkOptions {
	if !s.exists() {
		return nil
	}
	options := &core.BulkOptions{Size: get[int](s, "size"), Wait: get[time.Duration](s, "wait"), MaxBytes: get[int](s, "max_bytes")}
	if options.Wait > bounds.MaxBulkWait {
		s.errorf("wait", "must be at most 1m, because brokers limit the time until an acknowledgement")
	}
	return options
}

// loadHandlers adds the entries of a section to the config, and their patterns to registry.
func (l *loader) loadHandlers(handlers section, process string, registry *core.Registry) {
	for _, s := range handlers.children() {
		checkHandlerKind(s)
		checkPattern(registry, handlers.path, s)
		handler := Handler{Pattern: s.name, Process: process, Log: s.at("log").exists()}
		if s.at("http").exists() {
			handler.HTTP = loadHTTPHandler(s.at("http"))
		}
		if s.at("worker").exists() {
			handler.Worker = loadWorker(s.at("worker"))
			handler.WorkerBulk = loadBulk(s.at("worker").at("bulk"))
			handler.WorkerOrder = getStrings(s, "worker.order")
			l.checkOrder(s.at("worker"), handler)
		}
		if exec := s.at("exec"); exec.exists() {
			handler.Exec = &ExecHandler{Command: loadCommand(exec)}
		}
		l.config.Handlers = append(l.config.Handlers, handler)
	}
}

// checkOrder requires processes that can share the pool.
func (l *loader) checkOrder(worker section, h Handler) {
	if len(h.WorkerOrder) == 0 || l.root.isInvalid("processes") {
		return
	}
	if h.Process != "" {
		worker.errorf("order", "is for a pool that several processes share; move this entry to the top-level handlers")
		return
	}
	if h.WorkerBulk != nil {
		worker.errorf("order", "does not go with bulk; leave one of them out")
	}
	all := l.root.at("processes")
	for i, name := range h.WorkerOrder {
		process := all.child(name)
		process.defaults = l.root.at("defaults").own
		switch {
		case slices.Index(h.WorkerOrder, name) < i:
			worker.errorf("order", "names process %s twice", name)
		case !all.has(name):
			worker.errorf("order", "names an unknown process %q; %s", name, all.hintFor(name))
		case len(process.at("handlers").children()) > 0:
			worker.errorf("order", "names process %s, which has handlers of its own", name)
		case get[string](process, "isolation") == string(supervision.IsolationOS):
			worker.errorf("order", "names process %s, whose replicas have pools of their own; leave out isolation: os", name)
		}
	}
}

func loadHTTPHandler(s section) *HTTPHandler {
	s.require("url")
	h := &HTTPHandler{
		URL: get[string](s, "url"), Timeout: get[time.Duration](s, "timeout"),
		Result: builtin.ResultMode(get[string](s, "result")), Header: http.Header{},
	}
	for _, header := range s.at("headers").children() {
		h.Header.Add(header.name, strings.TrimSpace(get[string](header, "")))
	}
	h.Bulk = loadBulk(s.at("bulk"))
	if s.at("tls").exists() && strings.HasPrefix(strings.ToLower(h.URL), "http:") {
		s.errorf("tls", "needs an https:// URL")
	}
	var errs Errors
	h.TLS, errs = loadTLS(s.at("tls"))
	for _, err := range errs {
		s.loader.addProblem("", err)
		h.TLSError = errs.Error()
	}
	return h
}

func loadWorker(s section) *builtin.WorkerConfig {
	if s.at("max_memory").exists() && runtime.GOOS != "linux" {
		s.warnf("max_memory", "works only on Linux; use max_jobs")
	}
	var command []string
	if !s.has("socket") || s.has("command") {
		command = loadCommand(s)
	}
	return &builtin.WorkerConfig{
		Command: command, Socket: get[string](s, "socket"), Count: get[int](s, "count"), MaxJobs: get[int](s, "max_jobs"),
		MaxMemory: int64(get[int](s, "max_memory")), BootTimeout: get[time.Duration](s, "boot_timeout"),
		Concurrency: get[int](s, "concurrency"), MaxFailures: get[int](s, "max_failures"), Bulk: s.at("bulk").exists(),
	}
}

func checkHandlerKind(s section) {
	kinds := slices.DeleteFunc([]string{"http", "exec", "worker", "log"}, func(kind string) bool { return !s.has(kind) })
	switch {
	case len(kinds) == 0:
		s.errorf("", "needs one of http, exec, worker and log")
	case len(kinds) > 1:
		s.errorf("", "has %s; it must have one of them", strings.Join(kinds, " and "))
	}
}

func loadCommand(s section) []string {
	command := getStrings(s, "command")
	if len(command) == 0 && !s.isInvalid("command") {
		s.errorf("", "has no command")
	}
	return command
}

func noopHandler(context.Context, *core.Job) error { return nil }

// checkPattern adds the pattern that names s to registry and reports an ambiguous one.
func checkPattern(registry *core.Registry, sectionName string, s section) {
	if err := registry.Handle(s.name, noopHandler); err != nil {
		s.loader.errorf(s.position(), "%s.%s: %s", sectionName, s.name, cmp.Or(errors.Unwrap(err), err))
	}
}

// handlersOf returns the config's handlers that serve any of a process's types. No types means every type.
func (l *loader) handlersOf(p *Process) []Handler {
	types := p.Types
	return slices.DeleteFunc(l.config.HandlersOf(p.Name), func(h Handler) bool {
		own := core.NewRegistry()
		if err := own.Handle(h.Pattern, noopHandler); err != nil {
			return true
		}
		return len(types) > 0 && !slices.ContainsFunc(types, func(filter string) bool {
			_, err := own.View([]string{filter})
			return err == nil
		})
	})
}

func (h Handler) startsCommands() bool { return h.Exec != nil || h.Worker != nil }

// concurrentCalls is the number of calls that those workers can run which take several at once.
func concurrentCalls(handlers []Handler) (calls int) {
	for _, h := range handlers {
		if h.Worker != nil && h.Worker.Concurrency > 1 {
			calls += h.Worker.Count * h.Worker.Concurrency
		}
	}
	return calls
}
