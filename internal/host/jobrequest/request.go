// Package jobrequest builds and checks a job from the members that REST bodies, job files and
// workflow steps have.
package jobrequest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// MaxIDBytes is the longest AMQP message id.
const MaxIDBytes = 255

// MaxDelayMS is well within time.Duration.
const MaxDelayMS = 100 * 365 * 24 * int64(time.Hour/time.Millisecond)

// Request describes a job.
type Request struct {
	Type, ID    string
	Payload     json.RawMessage
	Meta        map[string]json.RawMessage
	Priority    string // a level's name in any case, or a number
	DelayMS     int64
	MaxAttempts int
}

// Job builds the job, without its delay.
func (r Request) Job() (*core.Job, error) {
	switch {
	case r.DelayMS < 0 || r.DelayMS > MaxDelayMS:
		return nil, fmt.Errorf("a delay of %d ms is not between 0 and 100 years", r.DelayMS)
	case r.MaxAttempts < 0 || r.MaxAttempts > math.MaxInt32:
		return nil, fmt.Errorf("%d attempts is not between 0 and %d", r.MaxAttempts, math.MaxInt32)
	case r.Type != "" && strings.TrimSpace(r.Type) == "":
		return nil, errors.New("the type has only spaces")
	case !utf8.Valid(r.Payload):
		return nil, errors.New("the payload is not valid UTF-8")
	}
	if err := CheckID(r.ID); err != nil {
		return nil, err
	}
	job, err := core.NewJob(r.Type, r.Payload)
	if err != nil {
		return nil, err
	}
	job.ID = cmp.Or(r.ID, job.ID)
	job.MaxAttempts = r.MaxAttempts
	for _, key := range slices.Sorted(maps.Keys(r.Meta)) {
		if err := SetMeta(job, key, r.Meta[key]); err != nil {
			return nil, err
		}
	}
	if r.Priority == "" {
		return job, nil
	}
	level, err := Priority(r.Priority)
	if err != nil {
		return nil, err
	}
	return job, job.Meta.Set("priority", level.String())
}

// CheckID refuses an id that a route could not address.
func CheckID(id string) error {
	if id == "." || id == ".." || id == "/" || len(id) > MaxIDBytes {
		return fmt.Errorf("the id must be usable as a URL path segment and have at most %d bytes", MaxIDBytes)
	}
	return nil
}

// Priority reads a level's name in any case, or a number.
func Priority(text string) (core.Priority, error) {
	level, ok := core.ParsePriority(strings.ToLower(text))
	if !ok {
		return 0, host.Errorf(host.ErrInvalid, "priority %q is not critical, high, medium, normal, low or a number", text)
	}
	return level, nil
}

// ProcessFor returns the only enabled process that takes a job type.
func ProcessFor(cfg *config.Config, jobType string) (*config.Process, error) {
	matches := func(pattern string) bool { return glob.Match(pattern, jobType) }
	found := slicex.Filter(cfg.Processes, func(process *config.Process) bool {
		return process.Enabled && (len(process.Types) == 0 || slices.ContainsFunc(process.Types, matches))
	})
	if len(found) != 1 {
		return nil, host.Errorf(host.ErrInvalid, "process is required, because %d processes take type %q: %s", len(found), jobType, host.KnownProcesses(cfg))
	}
	return found[0], nil
}
