package rest

import (
	"context"
	"errors"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/tracking"
)

// handleDeadAction registers a replay or purge. It streams progress as handleAction does, but its
// single response is a deadReport.
func handleDeadAction[In any](a *API, op huma.Operation, fn func(context.Context, *In, func(deadReport)) (deadReport, error)) {
	op.MaxBodyBytes = maxSelectionBytes
	schemas := a.huma.OpenAPI().Components.Schemas
	op.Responses = map[string]*huma.Response{"200": {
		Description: "The counts. With Accept: " + actionStreamType + ", up to five lines of progress per second.",
		Content: map[string]*huma.MediaType{
			"application/json": {Schema: schemas.Schema(reflect.TypeFor[deadReport](), true, "")},
			actionStreamType:   {Schema: schemas.Schema(reflect.TypeFor[actionLine](), true, "")},
		},
	}}
	handleRaw(a, untimed(op), func(w http.ResponseWriter, r *http.Request, in *In) {
		ctx, out := newActionWriter(w, r)
		defer out.stop()
		report, err := fn(ctx, in, func(r deadReport) { out.progress(r.action()) })
		switch {
		case out.streams:
			last := report.action()
			last.Incomplete = isUnconfirmed(err)
			out.finish(last, err)
		case err != nil:
			WriteProblem(w, statusOf(err), err.Error())
		default:
			WriteJSON(w, http.StatusOK, report)
		}
	})
}

func (r deadReport) action() tracking.ActionReport {
	return tracking.ActionReport{Done: r.Count, Skipped: r.Skipped}
}

func isUnconfirmed(err error) bool { return errors.Is(err, deadletter.ErrUnconfirmed) }
