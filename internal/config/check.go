package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/transport/schema"
)

// These checks serve the file and the Go API. Their errors continue a sentence that starts with the name of the
// setting: the loader puts the key and its line in front, and the Go API its field.

// Mistake is a setting of a process that does not fit the others.
type Mistake struct {
	Key string // such as "rate_limit"
	Err error
}

// Check returns the settings of p that do not fit together.
func (p *Process) Check() (mistakes []Mistake) {
	add := func(key string, err error) {
		if err != nil {
			mistakes = append(mistakes, Mistake{key, err})
		}
	}
	needsOS := errors.New("needs isolation: os, since the memory of goroutines can't be told apart")
	if p.MemoryLimit > 0 && p.Isolation != supervision.IsolationOS {
		add("memory_limit", needsOS)
	}
	if p.Recycle.Memory > 0 && p.Isolation != supervision.IsolationOS {
		add("recycle.memory", needsOS)
	}
	if p.DefaultJobType != "" && p.Format == core.FormatDelayQueue {
		add("default_job_type", errors.New("cannot be combined with the delayqueue format; leave one of them out"))
	}
	if p.ConcurrencyLimit.Limit == 0 && p.ConcurrencyLimit.By != "" {
		add("concurrency_limit", errors.New("has no limit"))
	}
	add("ignore_types", p.checkIgnored())
	add("debounce", p.Debounce.check())
	add("rate_limit", p.RateLimit.Check())
	return mistakes
}

// CheckValue applies the type and the bounds that the reader applies to a key of a process or of the outbox. For a list,
// value is one item.
func CheckValue(path string, value any) error {
	// fileKeys would also link the checks of the other sections, such as that of a template.
	key := schema.Key{Keys: slices.Concat(queueKeys(), policyKeys(), []schema.Key{outboxKey()})}
	for name := range strings.SplitSeq(path, ".") {
		key = key.Keys[slices.IndexFunc(key.Keys, func(k schema.Key) bool { return k.Name == name })]
	}
	_, err := cmp.Or(key.Type, key.List).Parse(fmt.Sprint(value))
	return err
}
