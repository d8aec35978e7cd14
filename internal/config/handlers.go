package config

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/schema"
)

// Handler is one entry of the handlers section. Exactly one kind is set.
type Handler struct {
	Pattern string
	HTTP    *HTTPHandler
	Exec    *ExecHandler
	Log     bool
}

// HTTPHandler posts the envelope to URL.
type HTTPHandler struct {
	URL     string        // may hold a password
	Timeout time.Duration // 0 means only the process's handler_timeout applies
}

// ExecHandler runs a command for each job.
type ExecHandler struct {
	Command []string
}

func handlersKey() schema.Key {
	kinds := []schema.Key{
		{Name: "http", Doc: "Post each job to a URL.", Keys: []schema.Key{
			{Name: "url", Type: httpURL(), Doc: "Endpoint that receives the envelope."},
			{Name: "timeout", Type: schema.Duration(time.Millisecond), Doc: "Time limit of one request."},
		}},
		{Name: "exec", Doc: "Run a command for each job.", Keys: []schema.Key{
			{Name: "command", List: schema.NonEmpty(), Unexpanded: true, Doc: "Program and arguments. No shell is involved."},
		}},
		{Name: "log", Doc: "Log each job and succeed.", Keys: []schema.Key{}},
	}
	return schema.Key{Name: "handlers", Doc: "Handlers by job type or pattern, in addition to those registered in Go.",
		Each: &schema.Key{Name: "handler", NameType: schema.NonEmpty(), Keys: kinds}}
}

func (l *loader) loadHandlers() {
	for _, s := range l.root.at("handlers").children() {
		checkHandlerKind(s)
		checkPattern(l.registry, "handlers", s)
		handler := Handler{Pattern: s.name, Log: s.at("log").exists()}
		if http := s.at("http"); http.exists() {
			http.require("url")
			handler.HTTP = &HTTPHandler{URL: get[string](http, "url"), Timeout: get[time.Duration](http, "timeout")}
		}
		if exec := s.at("exec"); exec.exists() {
			handler.Exec = &ExecHandler{Command: loadCommand(exec)}
		}
		l.config.Handlers = append(l.config.Handlers, handler)
	}
}

func checkHandlerKind(s section) {
	kinds := slices.DeleteFunc([]string{"http", "exec", "log"}, func(kind string) bool { return !s.has(kind) })
	switch {
	case len(kinds) == 0:
		s.errorf("", "needs one of http, exec and log")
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

// runsCommands reports whether a handler that starts a command serves any of the
// types. No types means every type.
func (l *loader) runsCommands(types []string) bool {
	commands := core.NewRegistry()
	for _, h := range l.config.Handlers {
		if h.Exec != nil && commands.Handle(h.Pattern, noopHandler) == nil && len(types) == 0 {
			return true
		}
	}
	return slices.ContainsFunc(types, func(filter string) bool {
		_, err := commands.View([]string{filter})
		return err == nil
	})
}
