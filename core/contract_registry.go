package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/nearest"
)

// Registry maps job types and patterns to handlers. Populate it from one goroutine at startup;
// it is read-only afterwards.
type Registry struct {
	handlers   glob.Table // Each value is a Handler.
	middleware []Middleware
	// The keys of pools and bulk are patterns. Clones and views share these maps, so they are replaced
	// and never modified.
	pools map[string]Pool
	bulk  map[string]BulkOptions
	// external has the patterns of MarkExternal.
	external []string
	// retries has the patterns of SetRetry.
	retries []ownRetry
}

type ownRetry struct {
	pattern string
	adjust  func(RetryPolicy) RetryPolicy
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry { return &Registry{} }

// Handle registers an untyped handler and its middleware for a job type or pattern, in which * matches any
// characters, including dots. An exact type takes precedence, then the pattern with the longest prefix before
// its first *. Handle rejects a duplicate, and a pattern that overlaps another of equal
// precedence.
func (r *Registry) Handle(pattern string, h Handler, mw ...Middleware) error {
	err := errors.New("the handler is nil")
	if h != nil {
		err = r.handlers.Add(pattern, chain(h, mw))
	}
	if err != nil {
		return fmt.Errorf("register handler for %q: %w", pattern, err)
	}
	return nil
}

// Use adds middleware to all handlers, including those already registered. It runs outside
// per-handler middleware.
func (r *Registry) Use(mw ...Middleware) { r.middleware = append(r.middleware, mw...) }

// MarkExternal declares that the handler of a pattern runs its jobs in another OS process. Such a job seldom
// causes a crash of this one, so it takes more crashes before it runs in isolation.
func (r *Registry) MarkExternal(pattern string) {
	r.external = append(slices.Clip(r.external), pattern)
}

// SetRetry gives the jobs of a handler's pattern a retry policy of their own, which adjust derives from that of
// the process. A rule in the process's retry types wins over it.
func (r *Registry) SetRetry(pattern string, adjust func(RetryPolicy) RetryPolicy) {
	r.retries = append(slices.Clip(r.retries), ownRetry{pattern, adjust})
}

// Clone returns an independent copy of the registry.
func (r *Registry) Clone() *Registry {
	same := func(h any) any { return h }
	clone := *r
	clone.handlers = r.handlers.Map(same)
	clone.middleware = slices.Clone(r.middleware)
	return &clone
}

// Types lists the registered patterns, sorted.
func (r *Registry) Types() []string { return r.handlers.Patterns() }

// chain wraps h in mw, with mw[0] outermost.
func chain(h Handler, mw []Middleware) Handler {
	for _, wrap := range slices.Backward(mw) {
		h = wrap(h)
	}
	return h
}

// View returns a snapshot of the registry for one process, restricted to job types that match
// a pattern in types. An empty list allows all. It returns a *SetupError if an entry of types
// overlaps no registered pattern.
func (r *Registry) View(types []string) (*RegistryView, error) {
	known := r.Types()
	for _, filter := range types {
		if !slices.ContainsFunc(known, func(p string) bool { return glob.Overlap(filter, p) }) {
			return nil, unknownFilter(filter, known)
		}
	}
	v := &RegistryView{filters: slices.Clone(types), pools: r.pools, bulk: r.bulk, external: r.external, retries: r.retries}
	for _, pattern := range known {
		if len(types) == 0 || slices.ContainsFunc(types, func(f string) bool { return glob.Overlap(f, pattern) }) {
			v.types = append(v.types, pattern)
		}
	}
	v.handlers = r.handlers.Map(func(h any) any { return chain(h.(Handler), r.middleware) })
	return v, nil
}

func unknownFilter(filter string, known []string) error {
	message := fmt.Sprintf("types: no handler is registered for %q", filter)
	if near, ok := nearest.Of(filter, known); ok {
		message += fmt.Sprintf("; did you mean %q?", near)
	} else if len(known) > 0 {
		message += "; registered types: " + strings.Join(known, ", ")
	}
	return &SetupError{Sentence: message}
}

// RegistryView is a filtered snapshot of a Registry. It is safe for concurrent use.
type RegistryView struct {
	handlers glob.Table // Each value is a Handler.
	filters  []string   // empty = all types
	types    []string
	// These are those of the whole registry, including the patterns that the filters exclude.
	pools    map[string]Pool
	bulk     map[string]BulkOptions
	external []string
	retries  []ownRetry
}

// Lookup returns the handler for jobType, wrapped in its middleware, or nil. The matching
// pattern has bounded cardinality, so it can be a metric label.
func (v *RegistryView) Lookup(jobType string) (h Handler, pattern string) {
	found, pattern, ok := v.handlers.Find(jobType)
	if !ok || !v.admits(jobType) {
		return nil, ""
	}
	return found.(Handler), pattern
}

func (v *RegistryView) admits(jobType string) bool {
	return len(v.filters) == 0 || slices.ContainsFunc(v.filters, func(f string) bool { return glob.Match(f, jobType) })
}

// Types lists the patterns that the process can run, sorted.
func (v *RegistryView) Types() []string { return slices.Clone(v.types) }

// RetryRules returns the policies of [Registry.SetRetry] for a process whose own policy is base.
func (v *RegistryView) RetryRules(base RetryPolicy) (rules []RetryRule) {
	for _, own := range v.retries {
		if slices.Contains(v.types, own.pattern) {
			rules = append(rules, RetryRule{Pattern: own.pattern, Policy: own.adjust(base.WithDefaults())})
		}
	}
	return rules
}
