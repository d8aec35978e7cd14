package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/tracking"
)

const (
	actionStreamType   = "application/x-ndjson"
	actionLineInterval = 200 * time.Millisecond
)

// actionLine is one line of a progress stream, or the whole response.
type actionLine struct {
	tracking.ActionReport
	Finished bool   `json:"finished,omitempty" doc:"Set in the last line."`
	Error    string `json:"error,omitempty" doc:"Why the action stopped early. Only in the last line of a stream."`
}

// handleAction registers a bulk action. It streams progress to a client that accepts NDJSON, and
// stops when the client disconnects.
func handleAction[In any](a *API, op huma.Operation, s slots, fn func(context.Context, *In, func(tracking.ActionReport)) (tracking.ActionReport, error)) {
	line := &huma.MediaType{Schema: a.huma.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[actionLine](), true, "")}
	op.Responses = map[string]*huma.Response{"200": {
		Description: "The counts. With Accept: " + actionStreamType + ", up to five lines of them per second.",
		Content:     map[string]*huma.MediaType{"application/json": line, actionStreamType: line},
	}}
	handleRaw(a, s.limit(untimed(op)), func(w http.ResponseWriter, r *http.Request, in *In) {
		ctx, out := newActionWriter(w, r)
		defer out.stop()
		out.finish(fn(ctx, in, out.progress))
	})
}

// actionWriter sends the status with the first line, so that an action that is refused gets a 4xx.
type actionWriter struct {
	w       http.ResponseWriter
	stop    func()
	streams bool
	sentAt  time.Time // zero before the first line
}

// newActionWriter also returns the context of the action, which stop ends.
func newActionWriter(w http.ResponseWriter, r *http.Request) (context.Context, *actionWriter) {
	ctx, cancel := context.WithCancel(r.Context())
	accepted := strings.Join(r.Header.Values("Accept"), ",")
	return ctx, &actionWriter{w: w, stop: cancel, streams: strings.Contains(accepted, actionStreamType)}
}

func (o *actionWriter) progress(report tracking.ActionReport) {
	if o.streams && time.Since(o.sentAt) >= actionLineInterval {
		o.send(actionLine{ActionReport: report})
	}
}

func (o *actionWriter) finish(report tracking.ActionReport, err error) {
	line := actionLine{ActionReport: report, Finished: true}
	switch {
	case err == nil && !o.streams:
		WriteJSON(o.w, http.StatusOK, line)
	case err == nil:
		o.send(line)
	case o.sentAt.IsZero() && report.Done+report.Failed == 0 && !report.Incomplete:
		WriteProblem(o.w, statusOf(err), err.Error())
	case o.streams:
		line.Error = problemOf(err).Detail
		o.send(line)
	default:
		// The status is not a 4xx, because some jobs have changed.
		counts := fmt.Sprintf("%s%d done, %d skipped and %d failed", atLeast(report.Incomplete), report.Done, report.Skipped, report.Failed)
		WriteProblem(o.w, http.StatusBadGateway, fmt.Sprintf("stopped after %s: %s", counts, err))
	}
}

// atLeast returns the words that precede a count if it is a lower bound.
func atLeast(isLowerBound bool) string {
	if isLowerBound {
		return "at least "
	}
	return ""
}

func (o *actionWriter) send(line actionLine) {
	if o.sentAt.IsZero() {
		o.w.Header().Set("Content-Type", actionStreamType)
		o.w.Header().Set("X-Accel-Buffering", "no")
	}
	// A user's middleware may support neither deadlines nor flushing.
	control := http.NewResponseController(o.w)
	_ = control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	if json.NewEncoder(rawjson.TerminalWriter(o.w)).Encode(line) != nil {
		o.stop()
	}
	_ = control.Flush()
	_ = control.SetWriteDeadline(time.Time{})
	o.sentAt = time.Now()
}
