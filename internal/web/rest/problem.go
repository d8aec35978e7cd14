package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/tracking"
)

// Errors quote the request, so their size is limited.
const (
	maxDetailBytes = 2048
	maxCauses      = 20
)

// problem returns an RFC 9457 error with URL passwords masked.
func problem(status int, format string, args ...any) *huma.ErrorModel {
	return &huma.ErrorModel{
		Type: "about:blank", Title: http.StatusText(status), Status: status,
		Detail: errtext.Cut(mask.URL(fmt.Sprintf(format, args...)), maxDetailBytes),
	}
}

func badRequest(format string, args ...any) error {
	return problem(http.StatusBadRequest, format, args...)
}

func problemOf(err error) *huma.ErrorModel {
	p := problem(statusOf(err), "%s", err)
	if known, ok := errors.AsType[*huma.ErrorModel](err); ok && known.Type != "" {
		p.Type = known.Type
		p.Errors = known.Errors
	}
	if duplicate, ok := errors.AsType[*unique.DuplicateError](err); ok {
		p.Errors = []*huma.ErrorDetail{{Location: "body.meta.uniqueKey", Message: "held by the job whose id is in value", Value: duplicate.JobID}}
	}
	late, isLate := errors.AsType[*workflow.SignalError](err)
	if isLate {
		p.Errors = []*huma.ErrorDetail{{Location: "body.step", Message: "value names what has ended its wait", Value: late.EndedBy}}
	}
	return p
}

func statusOf(err error) int {
	if known, ok := errors.AsType[*huma.ErrorModel](err); ok {
		return known.Status
	}
	_, unknownProcess := errors.AsType[*supervision.UnknownProcessError](err)
	switch {
	case unknownProcess, errors.Is(err, host.ErrUnknownProcess), errors.Is(err, tracking.ErrNotFound):
		return http.StatusNotFound
	case errors.Is(err, host.ErrInvalid), errors.Is(err, tracking.ErrInvalid):
		return http.StatusBadRequest
	case errors.Is(err, core.ErrTooLarge):
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, supervision.ErrStopping), errors.Is(err, tracking.ErrWrongState), errors.Is(err, tracking.ErrAmbiguous), errors.Is(err, duplicate.ErrDuplicate):
		return http.StatusConflict
	case secret.LocksOut(err): // The client should retry, because the credentials may be in the middle of a change.
		return http.StatusBadGateway
	case setuperr.Is(err), errors.Is(err, errors.ErrUnsupported), errors.Is(err, host.ErrEmbedded), errors.Is(err, tracking.ErrDisabled):
		return http.StatusUnprocessableEntity
	}
	return http.StatusBadGateway // a broker or store failed
}

// explainProblem names the first cause in the detail of huma's validation errors, and
// keeps them from echoing the request body.
func explainProblem(_ huma.Context, _ string, body any) (any, error) {
	if p, ok := body.(*huma.ErrorModel); ok && p.Type == "" {
		// Only huma's own errors lack a type.
		p.Type = "about:blank"
		p.Errors = p.Errors[:min(len(p.Errors), maxCauses)]
		for i, cause := range p.Errors {
			cause.Location = errtext.Cut(cause.Location, maxDetailBytes)
			cause.Message = errtext.Cut(cause.Message, maxDetailBytes)
			cause.Value = nil
			if i == 0 {
				p.Detail = cause.Location + ": " + cause.Message
			}
		}
	}
	return body, nil
}

// WriteProblem writes an RFC 9457 response.
func WriteProblem(w http.ResponseWriter, status int, detail string) {
	write(w, status, "application/problem+json", problem(status, "%s", detail))
}

// WriteJSON writes a JSON response.
func WriteJSON(w http.ResponseWriter, status int, body any) {
	write(w, status, "application/json", body)
}

func write(w http.ResponseWriter, status int, contentType string, body any) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	encoder := json.NewEncoder(rawjson.TerminalWriter(w))
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(body) // a client that went away needs no answer
}
