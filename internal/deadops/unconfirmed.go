package deadops

import (
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// unconfirmed adds deadletter.ErrUnconfirmed to the error of a write, unless that is nil or a clear refusal.
func unconfirmed(err error) error {
	refused := setuperr.Is(err) || errors.Is(err, core.ErrTooLarge) || errors.Is(err, core.ErrNotSent) || errors.Is(err, publisherr.ErrNotStored)
	if err == nil || refused || errors.Is(err, deadletter.ErrUnconfirmed) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, deadletter.ErrUnconfirmed)
}
