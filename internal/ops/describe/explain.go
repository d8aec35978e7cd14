package describe

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/transport"
)

// maxListedRetries bounds a printed retry schedule.
const maxListedRetries = 25

// Explanation describes how a process treats its jobs.
type Explanation struct {
	ProcessInfo
	Ordering   core.Ordering     `json:"ordering"`
	RetryOrder core.RetryOrder   `json:"retry_order,omitempty"`
	FairBy     string            `json:"fair_by,omitempty"`
	OrderBy    string            `json:"order_by,omitempty"`
	Priority   core.PriorityMode `json:"priority"`
	Limits     []string          `json:"limits,omitempty"` // Each is a sentence about a limit across all hosts.
	// HasOwnHandlers means that only the program of the process knows its handlers.
	HasOwnHandlers bool               `json:"-"`
	Decoding       []string           `json:"decoding,omitempty"` // the settings of a format for other programs' messages
	Topology       []transport.Object `json:"topology"`
	Retries        []RetrySchedule    `json:"retries"`
	Outcomes       []Outcome          `json:"outcomes"`
}

// RetrySchedule lists the waits of a job that fails every time. Run times are not included.
type RetrySchedule struct {
	Types       string      `json:"types"` // a pattern; * is the default policy
	MaxAttempts int         `json:"max_attempts"`
	Steps       []RetryStep `json:"steps"` // the first 25 retries
	// Total is the sum of the waits before all retries.
	Total Span `json:"total"`
}

// RetryStep is the wait before one attempt.
type RetryStep struct {
	Attempt int  `json:"attempt"`
	Wait    Span `json:"wait"`
	// Elapsed is the time since the first failure.
	Elapsed Span `json:"elapsed"`
}

// Span is a duration without jitter and with the most jitter.
type Span struct {
	Min float64 `json:"min_seconds"`
	Max float64 `json:"max_seconds"`
}

// Outcome describes the effect of an event on a job.
type Outcome struct {
	When string `json:"when"`
	Then string `json:"then"`
}

// Explain describes a process without contacting its broker.
func Explain(roles *host.Roles, process *config.Process) (Explanation, error) {
	info, err := Process(roles, process)
	if err != nil {
		return Explanation{}, err
	}
	objects, err := Topology(roles.Connections, process.Name)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return Explanation{}, err
	}
	e := Explanation{
		ProcessInfo: info, Ordering: process.Ordering, RetryOrder: process.RetryOrder, FairBy: process.FairBy, OrderBy: process.OrderBy, Priority: process.Priority,
		Topology: append([]transport.Object{}, objects...), Outcomes: outcomes(process),
		Retries: []RetrySchedule{retrySchedule("*", process.Retry)}, Decoding: decoding(roles.Config(), process),
	}
	e.Limits = limitsOf(process)
	e.HasOwnHandlers = roles.Config().Path == ""
	if process.HoldFailed {
		e.RetryOrder = keyqueue.RetryHold
	}
	rules, err := roles.Runner.RetryRules(process)
	for _, rule := range rules {
		e.Retries = append(e.Retries, retrySchedule(rule.Pattern, rule.Policy))
	}
	return e, err
}

func limitsOf(process *config.Process) (sentences []string) {
	forEach := func(by string) string {
		if by == "" {
			return ""
		}
		return " for each " + by + " without a limit of its own"
	}
	if limit := process.ConcurrencyLimit; limit.Limit > 0 {
		sentences = append(sentences, fmt.Sprintf("On all hosts together, at most %d jobs run at once%s.", limit.Limit, forEach(limit.By)))
	}
	if limit := process.RateLimit; limit.Limit > 0 {
		sentences = append(sentences, fmt.Sprintf("On all hosts together, at most %d jobs start every %s%s.", limit.Limit, units.FormatDuration(limit.Per), forEach(limit.By)))
	}
	return sentences
}

func decoding(cfg *config.Config, process *config.Process) (settings []string) {
	for _, value := range cfg.Values() {
		key, own := strings.CutPrefix(value.Key, "processes."+process.Name+".")
		if own && process.Decoder != nil && (key == "format" || key == "schema_registry.url" || strings.HasPrefix(key, "mapping.")) {
			settings = append(settings, key+"="+value.Text)
		}
	}
	return settings
}

func retrySchedule(types string, policy core.RetryPolicy) RetrySchedule {
	policy = policy.WithDefaults()
	schedule := RetrySchedule{Types: types, MaxAttempts: policy.MaxAttempts, Steps: []RetryStep{}}
	longest := policy.Delay(policy.MaxAttempts-1, nil, 0).Seconds()
	for n := 1; n < policy.MaxAttempts; {
		wait := Span{policy.Delay(n, nil, 0).Seconds(), policy.Delay(n, nil, 1).Seconds()}
		times := 1
		if n > maxListedRetries && wait.Min == longest { // all further waits are equal
			times = policy.MaxAttempts - n
		}
		schedule.Total.Min += wait.Min * float64(times)
		schedule.Total.Max += wait.Max * float64(times)
		if n <= maxListedRetries {
			schedule.Steps = append(schedule.Steps, RetryStep{n + 1, wait, schedule.Total})
		}
		n += times
	}
	return schedule
}

func outcomes(p *config.Process) []Outcome {
	dead := func(reason string) string {
		if p.HoldFailed && reason != jobrun.ReasonMalformed {
			return "held first in its key (" + reason + ")"
		}
		if p.DeadLetter.Driver == supervision.DeadLogOnly {
			return "logged and dropped (" + reason + ")"
		}
		return "dead letter (" + reason + ")"
	}
	timeout, unknown, malformed := "no time limit is set", dead(jobrun.ReasonUnregistered), dead(jobrun.ReasonMalformed)
	if p.HandlerTimeout > 0 {
		timeout = "cancelled after " + units.FormatDuration(p.HandlerTimeout) + ", then as RETRY"
	}
	waits := min(p.Retry.WithDefaults().MaxAttempts-1, p.MaxDefers)
	switch {
	case p.SkipUnregistered:
		unknown = "skipped: removed without a dead letter"
	case p.RetryUnregistered:
		unknown = fmt.Sprintf("deferred %d times, then %s", p.MaxDefers, unknown)
	case !p.FailUnregistered && p.IsSubscriber:
		unknown = "deferred for two days, or for an hour if it blocks its key, then " + unknown
	case !p.FailUnregistered && waits > 0:
		unknown = fmt.Sprintf("deferred %d times unless it blocks its key, then %s", waits, unknown)
	}
	unreadable := "not an envelope"
	switch {
	case p.Decoder != nil:
		unreadable = "cannot be decoded as " + cmp.Or(p.DecoderName, "a job")
	case p.DefaultJobType != "":
		malformed = "runs as type " + p.DefaultJobType
	}
	return []Outcome{
		{"SUCCESS", "removed from the queue"},
		{"RETRY, error or panic", "retried on the schedule, then " + dead(jobrun.ReasonExhausted)},
		{"FAIL", dead(jobrun.ReasonFailed)},
		{"DISCARD or deadline passed", "removed without a dead letter"},
		{"DEFER", fmt.Sprintf("runs later without using an attempt, up to %d times", p.MaxDefers)},
		{"timeout", timeout},
		{"no handler for the type", unknown},
		{unreadable, malformed},
		{fmt.Sprintf("above %d bytes", p.MaxSize), dead(jobrun.ReasonTooLarge)},
		{"worker crashes", fmt.Sprintf("redelivered; %s after causing more than %d crashes", dead(jobrun.ReasonCrashed), p.MaxCrashes)},
		{"shutdown", "gets " + units.FormatDuration(p.ShutdownTimeout) + " to finish, then requeued without using an attempt"},
	}
}
