package breaker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/config"
)

// keyCheckTimeout bounds how long a slow tracking store delays the reply to a change.
const keyCheckTimeout = 2 * time.Second

// keyWarning says why an operator's key may match no job, or returns "". That is no error, because a
// pause may precede the first job of its key.
func (b *Breakers) keyWarning(ctx context.Context, p *config.Process, key string) string {
	by := p.CircuitBreaker.By
	if by == "" {
		return ""
	}
	if strings.Contains(key, "*") {
		return fmt.Sprintf("a key is not a pattern, so this applies only to jobs whose %s is exactly %q", by, key)
	}
	if by == "type" {
		return b.typeWarning(ctx, p, key)
	}
	if slices.Contains(b.patternsOf(p), key) || b.hasRecords(ctx, p, key) {
		return fmt.Sprintf("%q is a job type, but the keys of process %s are values of %s, so this may apply to no job", key, p.Name, by)
	}
	return ""
}

// typeWarning accepts a job type that a record or a pattern other than * shows to be one.
func (b *Breakers) typeWarning(ctx context.Context, p *config.Process, key string) string {
	names := func(pattern string) bool { return pattern != "*" && glob.Match(pattern, key) }
	if slices.ContainsFunc(b.patternsOf(p), names) || b.hasRecords(ctx, p, key) {
		return ""
	}
	return fmt.Sprintf("the keys of process %s are job types, and it knows no type %q, so this may apply to no job", p.Name, key)
}

// patternsOf returns the types and patterns that the config or this program's handlers give a process.
func (b *Breakers) patternsOf(p *config.Process) []string {
	if len(p.Types) > 0 && !slices.Contains(p.Types, "*") {
		return p.Types
	}
	registry, err := b.Runner.Patterns(p.Name)
	if err != nil {
		return nil
	}
	return registry.Types()
}

// hasRecords reports whether tracking knows a job of a type in a process.
func (b *Breakers) hasRecords(ctx context.Context, p *config.Process, jobType string) bool {
	if b.Tracker == nil || jobType == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, keyCheckTimeout)
	defer cancel()
	counts, _ := b.Tracker.Queries.Counts(ctx, p.Name, jobType) // Without an answer, the type is unknown.
	for _, n := range counts {
		if n > 0 {
			return true
		}
	}
	return false
}
