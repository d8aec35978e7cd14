package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// transportKeys are the process keys that transports add. Transports may share a key.
func transportKeys(transports transport.Set) []schema.Key {
	var keys []schema.Key
	for _, t := range transports {
		keys = slices.DeleteFunc(keys, func(key schema.Key) bool { return hasKey(t.Keys, key.Name) })
		keys = append(keys, t.Keys...)
	}
	return keys
}

// isForeignKey reports whether a process key belongs only to other transports than p's.
func (l *loader) isForeignKey(p *Process, name string) bool {
	foreign := false
	for _, t := range l.opts.Transports {
		if hasKey(t.Keys, name) {
			if t.Name == p.Family {
				return false
			}
			foreign = true
		}
	}
	return foreign
}

// configureTransport lets the process's transport validate it and make its options.
// It returns false if the process has no usable transport.
func (l *loader) configureTransport(p *Process) (transport.Transport, bool) {
	s := p.section
	e := s.endpoint("transport")
	if e == nil {
		return transport.Transport{}, false
	}
	l.useEndpoint(p, e)
	t, linked := l.opts.Transports.Find(e.URL)
	if !linked {
		l.ignoreUnknownKeys(s.own, s.defaults)
		return t, false
	}
	if queue := get[string](s, "queue"); queue != "" {
		if _, err := cmp.Or(t.QueueName, schema.Name()).Parse(queue); err != nil {
			s.errorf("queue", "%s", err)
		}
	}
	view := settings{section: s, url: e.URL}
	if l.opts.Embedded {
		view.url = l.opts.Transports.EmbeddedURL(e.URL)
		if embedded, _ := l.opts.Transports.Find(view.url); embedded.Name != t.Name {
			view.note = fmt.Sprintf(" (with --embedded, embedded %s replaces %s)", cmp.Or(embedded.Title, embedded.Name), cmp.Or(t.Title, t.Name))
			t = embedded
		}
	}
	p.Family = t.Name
	p.Traits = t.Traits
	for _, child := range s.children() {
		if l.isForeignKey(p, child.name) {
			child.warnf("", "has no effect: %s is not such a transport%s", e.Name, view.note)
		}
	}
	if t.Configure != nil {
		p.Options = t.Configure(view)
	}
	checkKeys(view, t)
	return t, true
}

// useEndpoint makes the errors of e stop p, and sizes the pool that its processes share.
func (l *loader) useEndpoint(p *Process, e *processes.Endpoint) {
	l.addProblem(p.Name, l.endpointErrors[e.Name]...)
	if t, _ := l.opts.Transports.Find(e.URL); t.PoolKey != "" {
		e.Pool = max(e.Pool, get[int](p.section, t.PoolKey))
	}
}

// ignoreUnknownKeys withdraws the errors about keys that may belong to a transport
// which the program does not link.
func (r *reader) ignoreUnknownKeys(entries ...*entry) {
	for _, e := range entries {
		r.errs = slices.DeleteFunc(r.errs, func(err Error) bool { return e != nil && slices.Contains(e.unknown, err) })
	}
}

// settings implements transport.Process.
type settings struct {
	section section
	url     string
	note    string // appended to errors
}

func (s settings) Name() string         { return s.section.name }
func (s settings) URL() string          { return s.url }
func (s settings) Value(key string) any { return s.section.at(key).value() }

func (s settings) SetDefault(key string, value any) {
	s.section.loader.computedDefaults[s.section.at(key).path] = value
}

func (s settings) Errorf(key, format string, args ...any) {
	s.section.errorf(key, "%s%s", fmt.Sprintf(format, args...), s.note)
}

func (s settings) Unsupportedf(key, format string, args ...any) {
	s.section.loader.addProblem(s.Name(), s.section.newError(key, "%s%s", fmt.Sprintf(format, args...), s.note))
}

func (s settings) Warnf(key, format string, args ...any) {
	if s.section.at(key).own != nil {
		s.section.warnf(key, format, args...)
	}
}

// File returns the path of a value that is written as file:PATH, or "".
func (s settings) File(key string) string { return s.section.file(key) }

func (s section) file(key string) string {
	e := s.at(key).entry()
	if e == nil {
		return ""
	}
	written, _ := s.loader.expandVariables(e.written) // The reader has reported an error.
	if !strings.HasPrefix(written, "file:/") {
		return ""
	}
	return strings.TrimPrefix(written, "file:")
}
