package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/transport/schema"
)

// Value is one effective value as config show prints it.
type Value struct {
	// Key is the full path, for example processes.job-redis.concurrency.
	Key    string
	Text   string // secrets are masked
	Source string // consumer.yaml:12, JOB_MAX_ATTEMPTS, defaults (consumer.yaml:5) or built-in
}

// IsDerived reports whether the value comes from Options.Application.
func (v Value) IsDerived() bool {
	return v.Source == applicationSource || v.Source == "defaults ("+applicationSource+")"
}

func (l *loader) collectValues() {
	for _, key := range l.root.key.Keys {
		s := l.root.child(key.Name)
		switch {
		case key.Name == "processes":
			for _, p := range l.config.Processes {
				l.collectProcess(p)
			}
		case key.Name != "defaults" && s.exists():
			l.collect(s)
		}
	}
}

func (l *loader) collectProcess(p *Process) {
	for _, key := range p.section.key.Keys {
		if !l.isForeignKey(p, key.Name) {
			l.collect(p.section.child(key.Name))
		}
	}
}

func (l *loader) collect(s section) {
	switch {
	case s.key.Each != nil:
		for _, child := range s.children() {
			l.collect(child)
		}
	case s.key.Optional && !s.exists():
		return
	case len(s.key.Keys) > 0 && !s.key.Repeated:
		for _, key := range s.key.Keys {
			l.collect(s.child(key.Name))
		}
	case s.exists() || s.value() != nil:
		l.config.values = append(l.config.values, Value{Key: s.path, Text: mask.URL(s.text()), Source: s.source()})
	}
}

func (s section) text() string {
	text := Format(s.value())
	switch {
	case s.key.Secret && text != "":
		return "***"
	case s.exists() && (s.key.Unexpanded || isFreeForm(s.key)):
		return s.entry().written
	}
	return text
}

// isFreeForm reports whether a key takes any value, so that a variable in it may be a secret.
func isFreeForm(key schema.Key) bool {
	return key.Type != nil && (key.Type.Kind == valuekind.JSON || key.Type.Kind == valuekind.Scalar)
}

func (s section) source() string {
	e := s.entry()
	switch e {
	case nil:
		return "built-in"
	case s.defaults:
		return fmt.Sprintf("defaults (%s)", e.source)
	default:
		return e.source
	}
}

// Format prints a value as the file would have it.
func Format(value any) string {
	switch v := value.(type) {
	case nil: // a section without keys
		return "{}"
	case time.Duration:
		return units.FormatDuration(v)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		items := slicex.Map(v, Format)
		return formatList(items)
	case map[string]any:
		pairs := slicex.Map(slices.Sorted(maps.Keys(v)), func(name string) string { return name + ": " + Format(v[name]) })
		return "{" + strings.Join(pairs, ", ") + "}"
	}
	return fmt.Sprint(value)
}

func formatList(items []string) string { return "[" + strings.Join(items, ", ") + "]" }
