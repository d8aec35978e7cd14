package audit

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// These limits bound an entry to a few KiB.
const (
	maxNameBytes     = 100
	maxValueBytes    = 256
	maxErrorBytes    = 512
	maxTargetMembers = 16
)

// Kind is the kind of an entry. Entries of one kind never push out those of another.
type Kind string

// The kinds of entry.
const (
	// KindChange is a change that an operator has made.
	KindChange Kind = "change"
	// KindTraffic is a request of an application: a publish, a report or a cancellation.
	KindTraffic Kind = "traffic"
	// KindRefused is a request whose token is wrong or lacks a right.
	KindRefused Kind = "refused"
)

// Outcome says how an action has ended.
type Outcome string

// The outcomes.
const (
	OK          Outcome = "ok"
	Failed      Outcome = "failed"      // all or a part of it has failed
	Interrupted Outcome = "interrupted" // its caller has stopped it
	Started     Outcome = "started"     // it still runs, or its program was killed
	Refused     Outcome = "refused"
)

// The values of Caller.Via.
const (
	ViaREST      = "rest"
	ViaDashboard = "dashboard"
	ViaCLI       = "cli"
)

// Caller tells who has asked for an action.
type Caller struct {
	Via          string `json:"via" enum:"rest,dashboard,cli"`
	Token        string `json:"token,omitempty" doc:"The token's name. Absent if the token was wrong, or none is required."`
	User         string `json:"user,omitempty" doc:"The OS user of a command, or the user that a program's middleware has named."`
	Address      string `json:"address,omitempty" doc:"The client's IP address, or the host name of a command."`
	ForwardedFor string `json:"forwarded_for,omitempty" doc:"The X-Forwarded-For header, which is not verified."`
}

// Name returns the most telling names of a caller, such as "ann (token shop)".
func (c Caller) Name() string {
	switch {
	case c.User != "" && c.Token != "":
		return c.User + " (token " + c.Token + ")"
	case c.User != "":
		return c.User
	case c.Token != "":
		return "token " + c.Token
	}
	return c.Address
}

// Entry is one action, or the sum of several requests.
type Entry struct {
	ID      string            `json:"id"`
	At      time.Time         `json:"at" doc:"When the action began."`
	Kind    Kind              `json:"kind" enum:"change,traffic,refused"`
	Caller  Caller            `json:"caller"`
	Action  string            `json:"action" doc:"The id of a REST operation, or the name of a command."`
	Target  map[string]string `json:"target,omitempty" doc:"The ids, names, filters and settings that the caller gave. Long values are cut."`
	Outcome Outcome           `json:"outcome" enum:"ok,failed,interrupted,started,refused" doc:"started: the action still runs, or its program was killed."`
	Error   string            `json:"error,omitempty"`

	Count      int   `json:"count" doc:"The jobs, dead letters or other objects that were changed."`
	AtLeast    bool  `json:"at_least,omitempty" doc:"The last batch got no answer, so count is a lower bound."`
	Skipped    int   `json:"skipped,omitempty"`
	Failed     int   `json:"failed,omitempty"`
	Requests   int   `json:"requests,omitempty" doc:"Set if the entry sums up the requests of up to a minute."`
	DurationMS int64 `json:"duration_ms,omitempty"`
}

// cleaned returns a copy that is bounded and safe to show.
func (e Entry) cleaned() Entry {
	for _, name := range []*string{&e.Caller.Token, &e.Caller.User, &e.Caller.Address, &e.Caller.ForwardedFor, &e.Action} {
		*name = clean(*name, maxNameBytes)
	}
	e.Error = clean(e.Error, maxErrorBytes)
	given := e.Target
	e.Target = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if len(e.Target) < maxTargetMembers {
			e.Target[clean(name, maxNameBytes)] = clean(given[name], maxValueBytes)
		}
	}
	return e
}

// clean masks the passwords of URLs, and escapes the characters that control or reorder a display.
func clean(text string, maxBytes int) string {
	var safe strings.Builder
	for _, r := range errtext.Cut(mask.URL(text), maxBytes) {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	return errtext.Cut(safe.String(), maxBytes)
}

// attrs returns the members of a log line. It leaves out those that are empty.
func (e Entry) attrs() []slog.Attr {
	target := slicex.Map(slices.Sorted(maps.Keys(e.Target)), func(name string) slog.Attr { return slog.String(name, e.Target[name]) })
	caller := nonEmpty(slog.String("via", e.Caller.Via), slog.String("token", e.Caller.Token), slog.String("user", e.Caller.User),
		slog.String("address", e.Caller.Address), slog.String("forwardedFor", e.Caller.ForwardedFor))
	always := []slog.Attr{
		slog.GroupAttrs("caller", caller...), slog.String("action", e.Action), slog.GroupAttrs("target", target...),
		slog.String("outcome", string(e.Outcome)), slog.Int("count", e.Count),
	}
	if e.AtLeast {
		always = append(always, slog.Bool("atLeast", true))
	}
	return append(always, nonEmpty(slog.Int("skipped", e.Skipped), slog.Int("failed", e.Failed), slog.Int("requests", e.Requests),
		slog.Int64("durationMs", e.DurationMS), slog.String("error", e.Error))...)
}

func nonEmpty(attrs ...slog.Attr) []slog.Attr {
	return slices.DeleteFunc(attrs, func(a slog.Attr) bool {
		return a.Value.Equal(slog.StringValue("")) || a.Value.Equal(slog.IntValue(0))
	})
}
