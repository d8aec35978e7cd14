package builtin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// maxError is the longest error text taken from a reply, in bytes.
const maxError = 4 << 10

// line is one line of a handler's output: a reply, a progress or log report, or
// other text.
type line struct {
	text       []byte // the start and end of a long line
	isObject   bool   // exactly one complete object; otherwise the fields below are partial
	spansLines bool

	protocolMembers
	checkpointMembers
	skipMember
	hasLogLevel  bool // has one of logLevels
	hasLevel     bool
	level        slog.Level
	jobID        string
	status       core.ResultStatus
	hasStatus    bool
	unregistered bool // the status is UNREGISTERED, and status is FAIL
	errorText    string
	delay        time.Duration // retryAfterMs; 0 = the policy's
	holds        bool          // a DEFER applies to all jobs of the breaker's key
	result       json.RawMessage
	badResult    bool            // the result is too large or not JSON
	steps        json.RawMessage // the steps to add to the job's workflow
	badSteps     bool            // the steps are too large
	progress     map[string]json.RawMessage
	log          string
}

// set reads one member. Unknown members and values of the wrong type are ignored.
func (l *line) set(key, value []byte, truncated bool) {
	var buffer [32]byte
	name := appendLower(buffer[:0], key)
	switch string(name) {
	case `"level"`, `"levelname"`, `"level_name"`, `"severity"`:
		l.hasLogLevel = l.hasLogLevel || slices.Contains(logLevels, strings.ToLower(stringOf(value, false)))
		if level, ok := levelOf(value); ok {
			l.level = level
			l.hasLevel = true
		}
	case `"jobid"`:
		l.jobID = stringOf(value, false)
	case `"status"`:
		l.setStatus(stringOf(value, false))
	case `"error"`:
		l.errorText = errtext.Cut(stringOf(value, truncated), maxError)
	case `"retryafterms"`:
		l.delay = delayOf(numberOf(value), time.Now())
	case `"hold"`:
		l.holds = string(value) == "true"
	case `"result"`:
		l.badResult = truncated || !json.Valid(value) || !utf8.Valid(value)
		if !l.badResult {
			l.result = bytes.Clone(value)
		}
	case `"steps"`:
		l.badSteps = truncated
		if !truncated {
			l.steps = bytes.Clone(value)
		}
	case `"skip"`:
		l.setSkip(value, truncated)
	case `"progress"`:
		l.progress = rawjson.MemberMap(bytes.Clone(value))
	case `"log"`:
		l.log = stringOf(value, truncated)
	default:
		if !l.setCheckpointMember(name, value, truncated) {
			l.setProtocolMember(name, value, truncated)
		}
	}
}

// appendLower is bytes.ToLower for ASCII, without an allocation.
func appendLower(text, key []byte) []byte {
	for _, c := range key {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		text = append(text, c)
	}
	return text
}

func (l *line) setStatus(name string) {
	l.unregistered = strings.EqualFold(name, "UNREGISTERED")
	if l.unregistered {
		name = core.StatusFail.String()
	}
	l.status, l.hasStatus = statusOf(name)
}

// isReply reports whether the line is meant to end a call of a resident worker.
func (l *line) isReply() bool { return l.hasStatus || l.hasResults }

var logLevels = []string{"trace", "debug", "info", "notice", "warn", "warning", "error"}

// logsSuccess reports whether the line is a structured log record that resembles a SUCCESS reply.
func (l *line) logsSuccess() bool {
	return l.hasLogLevel && l.hasStatus && l.status == core.StatusSuccess
}

// report passes on the line's progress and log text, and reports whether it had any.
func (l *line) report(ctx context.Context) bool {
	if !l.isReport() {
		return false
	}
	if p := l.progress; p != nil {
		count := func(key string) int64 { return int64(min(max(numberOf(p[key]), 0), math.MaxInt64/2)) }
		jobrun.ReportProgress(ctx, count("done"), count("total"), p["data"])
	}
	if l.log != "" {
		jobrun.ReportLog(ctx, l.log)
	}
	return true
}

func (l *line) isReport() bool { return l.isObject && (l.progress != nil || l.log != "") }

// resultDropped starts the log member of a reply whose result the library could not encode.
const resultDropped = "result dropped: "

var errStepsTooLarge = errors.New("the steps of a reply must have less than 1 MiB: add more through the REST API")

// reportResult passes on the result of a final line, and the workflow steps that it adds or skips.
func (l *line) reportResult(ctx context.Context) {
	if !l.isObject {
		return
	}
	switch {
	case l.badResult:
		const cause = resultDropped + "it must be valid JSON of less than 1 MiB"
		jobrun.ReportLog(ctx, cause)
		jobrun.ReportResultError(ctx, cause)
	case l.result != nil:
		jobrun.ReportResult(ctx, l.result)
	case strings.HasPrefix(l.log, resultDropped):
		jobrun.ReportResultError(ctx, l.log)
	}
	if !l.badResult && !l.badSteps && l.steps == nil && l.skip == nil {
		return
	}
	step := stepctx.From(ctx)
	if step == nil {
		return
	}
	switch {
	case l.badResult:
		step.FailOnSuccess(errors.New("the result must be valid JSON of less than 1 MiB"))
	case l.badSteps:
		step.FailOnSuccess(errStepsTooLarge)
	default:
		step.AddOnSuccess(l.steps)
		l.reportSkip(ctx, step)
	}
}

// decides reports whether the line overrides the exit code or HTTP status. A
// malformed line does so unless it claims success.
func (l *line) decides() bool { return l.hasStatus && (l.isObject || l.status != core.StatusSuccess) }

// outcome is the handler's result for a line that decides. source describes the
// exit code or HTTP status, for a reply without an error text.
func (l *line) outcome(source string) error {
	switch {
	case !l.isObject:
		return jobresult.Retry(fmt.Errorf("reply with status %s is not valid JSON (%s)", l.status, source))
	case l.status == core.StatusSuccess:
		return nil
	case l.unregistered:
		return core.Fail(fmt.Errorf("%w: %s", jobrun.ErrUnregistered, cmp.Or(l.errorText, "replied UNREGISTERED ("+source+")")))
	}
	cause := errors.New(cmp.Or(l.errorText, fmt.Sprintf("replied %s (%s)", l.status, source)))
	if l.holds && l.status == core.StatusDefer {
		return hold(cause, l.delay)
	}
	return result(l.status, cause, l.delay)
}

// stringOf returns a JSON string's text, or "" for any other value.
func stringOf(value []byte, truncated bool) string {
	if n := len(value); n >= 2 && value[0] == '"' && bytes.IndexAny(value[1:], `"\`) == n-2 && value[n-1] == '"' && utf8.Valid(value) {
		return string(value[1 : n-1]) // the usual case, without escapes
	}
	if truncated {
		return endsOfString(value)
	}
	var text string
	_ = json.Unmarshal(value, &text) // stays empty
	return text
}

// endsOfString decodes the start and end of a JSON string that has lost its middle.
func endsOfString(value []byte) string {
	const size = memberEnd / 2
	if len(value) < size || value[0] != '"' {
		return ""
	}
	var head, tail string
	// Either cut may fall inside an escape sequence. A failed try leaves its string unchanged.
	for n := size; n > size-len(`\u0000`); n-- {
		_ = json.Unmarshal(append(value[:n:n], '"'), &head)
		_ = json.Unmarshal(append([]byte{'"'}, value[len(value)-n:]...), &tail)
	}
	return head + errtext.Ellipsis + tail
}

// numberOf returns a JSON number or numeric string, or 0 for any other value.
func numberOf(value []byte) float64 {
	n, err := strconv.ParseFloat(string(bytes.Trim(value, `"`)), 64)
	if err != nil || math.IsNaN(n) {
		return 0
	}
	return n
}

func statusOf(name string) (core.ResultStatus, bool) {
	for s := core.StatusSuccess; s <= core.StatusDefer; s++ {
		if strings.EqualFold(name, s.String()) {
			return s, true
		}
	}
	return 0, false
}

// delayOf converts milliseconds to a delay. Over 31 years is taken for a Unix time.
func delayOf(ms float64, now time.Time) time.Duration {
	if ms >= 1e12 {
		ms -= float64(now.UnixMilli())
	}
	return time.Duration(min(max(ms, 0)*float64(time.Millisecond), math.MaxInt64/2))
}

// hold is a deferral that a circuit breaker applies to all jobs of the key.
func hold(cause error, delay time.Duration) error {
	if delay <= 0 {
		return jobresult.Defer(cause)
	}
	return jobresult.Hold(delay, cause)
}

// result converts a status to a handler's return value. A zero delay selects the retry
// policy's, because an immediate retry would be a busy loop.
func result(status core.ResultStatus, cause error, delay time.Duration) error {
	if status == core.StatusSuccess {
		return nil
	}
	return &core.Result{Status: status, Err: cause, Delay: delay, HasDelay: delay > 0}
}
