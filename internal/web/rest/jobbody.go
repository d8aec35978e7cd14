package rest

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// carriesJobs raises an operation's body limit to jobBodyLimit.
func (a *API) carriesJobs(op huma.Operation) huma.Operation {
	op.MaxBodyBytes = -1    // huma's limit is fixed, and ours follows reloads
	op.BodyReadTimeout = -1 // withJobBody sets it
	op.Middlewares = append(op.Middlewares, func(call huma.Context, next func(huma.Context)) {
		r, w := humago.Unwrap(call)
		a.withJobBody(w, r, func() { next(call) })
	})
	return op
}

// jobBodyLimit leaves room for the largest job that any process accepts, and for the request around it.
func (a *API) jobBodyLimit() int64 {
	var largest int64
	for _, process := range a.service.Config().Processes {
		largest = max(largest, int64(process.MaxSize))
	}
	return min(largest, math.MaxInt64/2) + maxBodyBytes
}

// withJobBody replaces the request's body with a bufferedBody and calls serve, or answers with a problem.
// A body above maxBodyBytes is read and served in a slot.
func (a *API) withJobBody(w http.ResponseWriter, r *http.Request, serve func()) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(requestTimeout)) // a user's middleware may not support it
	var body bytes.Buffer
	readUpTo := func(limit int64) bool {
		_, err := body.ReadFrom(io.LimitReader(r.Body, limit+1-int64(body.Len())))
		if err != nil {
			WriteProblem(w, http.StatusBadRequest, "read the request body: "+err.Error())
		}
		return err == nil
	}
	serveBuffered := func() {
		r.Body = bufferedBody{&body}
		serve()
	}
	if !readUpTo(maxBodyBytes) {
		return
	}
	if body.Len() <= maxBodyBytes {
		serveBuffered()
		return
	}
	a.hugeBodies.run(w, r, func() {
		limit := a.jobBodyLimit()
		if !readUpTo(limit) {
			return
		}
		if int64(body.Len()) > limit {
			detail := fmt.Sprintf("the request body is too large: the limit of %d bytes follows from the largest max_size", limit)
			WriteProblem(w, http.StatusRequestEntityTooLarge, detail)
			return
		}
		serveBuffered()
	})
}

// bufferedBody is a request body that is in memory.
type bufferedBody struct{ *bytes.Buffer }

func (bufferedBody) Close() error { return nil }
