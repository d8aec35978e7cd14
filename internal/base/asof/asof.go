// Package asof lets a callback whose signature is public say that its result is from an earlier time.
package asof

import (
	"context"
	"time"
)

type key struct{}

// Into returns a context with which Set writes to at.
func Into(ctx context.Context, at *time.Time) context.Context {
	return context.WithValue(ctx, key{}, at)
}

// Set tells the caller the time of a result, if it has asked.
func Set(ctx context.Context, at time.Time) {
	target, hasAsked := ctx.Value(key{}).(*time.Time)
	if hasAsked {
		*target = at
	}
}
