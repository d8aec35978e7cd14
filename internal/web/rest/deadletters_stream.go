package rest

import (
	"context"

	"github.com/danielgtaylor/huma/v2"
)

// handleDeadAction registers a replay or purge.
func handleDeadAction[In any](a *API, op huma.Operation, fn func(context.Context, *In, func(deadReport)) (deadReport, error)) {
	handle(a, untimed(op), func(ctx context.Context, in *In) (deadReport, error) { return fn(ctx, in, func(deadReport) {}) })
}
