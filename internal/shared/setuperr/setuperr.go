// Package setuperr recognizes the errors that no retry can help with.
package setuperr

import (
	"errors"

	"github.com/goconsumer/consumer/core"
)

// Is reports whether err is or wraps a *core.SetupError.
func Is(err error) bool {
	_, is := errors.AsType[*core.SetupError](err)
	return is
}
