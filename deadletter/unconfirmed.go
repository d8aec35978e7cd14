package deadletter

import (
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
)

// ErrUnconfirmed is wrapped by the error of a replay or purge whose last batch got no clear answer, for
// example after a timeout. The server may have applied that batch, so the counts are lower bounds.
var ErrUnconfirmed = errors.New("the last batch may have taken effect")

// unconfirmed adds ErrUnconfirmed to the error of a write, unless that is nil or a clear refusal.
func unconfirmed(err error) error {
	refused := core.IsSetup(err) || errors.Is(err, core.ErrTooLarge) || errors.Is(err, core.ErrNotSent) || errors.Is(err, core.ErrNotStored)
	if err == nil || refused || errors.Is(err, ErrUnconfirmed) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ErrUnconfirmed)
}
