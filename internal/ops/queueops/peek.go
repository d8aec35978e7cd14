package queueops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/transport"
)

// MaxPeek is the most messages that one Peek returns.
const MaxPeek = 1000

// PeekAction is what a worker would do with a message.
type PeekAction string

// The actions of a PeekedMessage.
const (
	PeekRun     PeekAction = "run"
	PeekDelay   PeekAction = "delay"   // it is not due, its key is blocked, or its handler may come with a deploy
	PeekSkip    PeekAction = "skip"    // it has no handler
	PeekDiscard PeekAction = "discard" // it has expired
	PeekDead    PeekAction = "dead"
	PeekWait    PeekAction = "wait" // it cannot be decoded now
)

// PeekedMessage is a waiting message and its job.
type PeekedMessage struct {
	Position   string          `json:"position,omitempty"`
	Route      string          `json:"route"`
	Key        json.RawMessage `json:"key,omitempty"`
	Timestamp  int64           `json:"timestamp,omitempty"` // Unix milliseconds
	Headers    json.RawMessage `json:"headers"`
	Properties json.RawMessage `json:"properties"`
	Body       []byte          `json:"body"` // null for a null value

	Job    *PeekedJob `json:"job"` // null if the message cannot be decoded
	Action PeekAction `json:"action"`
	Detail string     `json:"detail"` // the handler's pattern, or the reason for another action
	// Warnings name the mapped sources that have no value, or a format to try.
	Warnings []string `json:"warnings,omitempty"`
}

// PeekedJob is the part of a job that a mapping decides.
type PeekedJob struct {
	ID      string          `json:"id"`
	Type    string          `json:"type"`
	Payload json.RawMessage `json:"payload"`
	Meta    json.RawMessage `json:"meta"`

	Checkpoint json.RawMessage `json:"checkpoint,omitempty"`
}

// PeekQuery selects messages. By default they are those that wait.
type PeekQuery struct {
	Limit int
	// Since and Newest also select finished messages. They need a broker that keeps those.
	Since  time.Time
	Newest bool
}

// Peek decodes some messages of a process, and leaves them at the broker.
func Peek(ctx context.Context, roles *host.Roles, name string, query PeekQuery) ([]PeekedMessage, error) {
	if query.Limit < 1 || query.Limit > MaxPeek {
		return nil, host.Errorf(host.ErrInvalid, "the limit is %d: it must be from 1 to %d", query.Limit, MaxPeek)
	}
	process, stored, err := readMessages(ctx, roles.Connections, name, query)
	if err != nil {
		return nil, err
	}
	registry, err := roles.Runner.Patterns(process.Name)
	if err != nil {
		return nil, err
	}
	handlers, err := registry.View(process.Types)
	if err != nil { // another program has the process's handlers
		handlers, _ = core.NewRegistry().View(nil)
	}
	blocked := manage.ReadBlockedKeys(ctx, roles.Queues, process)
	messages := slicex.Map(stored, func(message transport.StoredJob) PeekedMessage {
		return peek(ctx, process, handlers, blocked, message.Delivery())
	})
	return messages, ctx.Err()
}

func readMessages(ctx context.Context, connections *host.Connections, name string, query PeekQuery) (*config.Process, []transport.StoredJob, error) {
	if query.Newest || !query.Since.IsZero() {
		process, log, err := host.DriverAs[brokerops.Log](connections, name, "peek at finished messages")
		if err != nil {
			return nil, nil, err
		}
		stored, err := log.PeekSince(ctx, connections.Binding(process), query.Since, query.Limit)
		return process, stored, err
	}
	process, peeker, err := host.DriverAs[transport.Peeker](connections, name, "peek")
	if err != nil {
		return nil, nil, err
	}
	stored, err := peeker.Peek(ctx, connections.Binding(process), query.Limit)
	return process, stored, err
}

// Blocked says why a process cannot receive its waiting messages, or returns "".
func Blocked(ctx context.Context, queues *host.Queues, name string) string {
	stats, _ := queues.Stats(ctx, name) // It is only a hint.
	return stats.Blocked
}

func peek(ctx context.Context, process *config.Process, handlers *core.RegistryView, blocked manage.BlockedKeys, d *core.Delivery) PeekedMessage {
	var warnings []string
	ctx = jobmeta.OnMissing(ctx, func(field, source string) {
		warnings = append(warnings, fmt.Sprintf("the message has no %s, which mapping.%s names", source, field))
	})
	job, err := process.Parser().Parse(ctx, d)
	origin := d.Origin()
	if job == nil {
		warnings = append(warnings, "if another program writes this queue, try "+suggestFormat(origin))
	} else {
		origin = cmp.Or(job.Origin(), origin)
	}
	m := PeekedMessage{
		Position: d.Ref, Route: cmp.Or(origin.Route, process.Queue), Body: origin.Body, Warnings: warnings,
		Headers: origin.Headers.AppendJSON(nil), Properties: origin.Properties.AppendJSON(nil),
	}
	if origin.Key != "" {
		m.Key = core.Field{Value: []byte(origin.Key)}.AppendJSON(nil)
	}
	if !origin.Timestamp.IsZero() {
		m.Timestamp = origin.Timestamp.UnixMilli()
	}
	switch size := core.Size(d.Body); {
	case size > process.MaxSize:
		m.Action = PeekDead
		m.Detail = fmt.Sprintf("%s: it has %d bytes, max_size is %d", jobrun.ReasonTooLarge, size, process.MaxSize)
	case errors.Is(err, core.ErrDecodeLater):
		m.Action = PeekWait
		m.Detail = host.Masked(err)
	case err != nil:
		m.Action = PeekDead
		m.Detail = jobrun.ReasonMalformed + ": " + err.Error()
	default:
		m.Job = &PeekedJob{ID: job.ID, Type: job.Type, Payload: job.Payload, Meta: job.Meta.JSON(), Checkpoint: job.Checkpoint().Value}
		m.Action, m.Detail = predict(process, handlers, job)
		reason := blocked.WhyWaiting(job)
		if reason != "" {
			m.Action = PeekDelay
			m.Detail = reason
		}
	}
	return m
}

// predict says what the engine does with a decoded job.
func predict(process *config.Process, handlers *core.RegistryView, job *core.Job) (action PeekAction, detail string) {
	handler, pattern := handlers.Lookup(job.Type)
	deadline, expires := job.Meta.Deadline()
	due, _ := job.DueAt()
	switch {
	case slices.ContainsFunc(process.IgnoreTypes, func(ignored string) bool { return glob.Match(ignored, job.Type) }):
		return PeekSkip, "ignored"
	case expires && time.Now().After(deadline):
		return PeekDiscard, "its deadline has passed"
	case handler == nil && (process.SkipUnregistered || job.Optional):
		return PeekSkip, "no handler"
	case job.Origin() != nil && job.Meta.Get("dueAt") != nil && time.Until(due) > 0:
		return PeekDelay, "until " + due.UTC().Format(time.RFC3339)
	case handler == nil && !process.FailUnregistered:
		return PeekDelay, "no handler"
	case handler == nil:
		return PeekDead, jobrun.ReasonUnregistered + ": no handler"
	}
	return PeekRun, "handler " + pattern
}
