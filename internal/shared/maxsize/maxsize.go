// Package maxsize refuses to publish jobs that their process would dead-letter for their size.
package maxsize

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
)

// CheckEnvelope is Check for the size that core.Size measures.
func CheckEnvelope(process string, envelope []byte, limit int) error {
	if len(envelope) <= limit { // the usual case, which needs no decoding
		return nil
	}
	return Check(process, core.Size(envelope), limit)
}

// Check returns an error that wraps core.ErrTooLarge if size exceeds a positive limit.
func Check(process string, size, limit int) error {
	if limit <= 0 || size <= limit {
		return nil
	}
	return tooLargeError(fmt.Sprintf("job is %d bytes, max_size of process %s is %d bytes", size, process, limit))
}

type tooLargeError string

func (e tooLargeError) Error() string { return string(e) }
func (tooLargeError) Unwrap() error   { return core.ErrTooLarge }

// Port returns a port that sends no message of a batch in which one exceeds limit. It sees
// the final encoding, including the meta that features and delays add.
func Port(next core.PublishPort, process string, limit int) core.PublishPort {
	return port{next, process, limit}
}

type port struct {
	core.PublishPort
	process string
	limit   int
}

func (p port) Publish(ctx context.Context, msgs []core.Message) []error {
	var errs []error
	for i := range msgs {
		if err := CheckEnvelope(p.process, msgs[i].Body, p.limit); err != nil {
			if errs == nil {
				errs = slices.Repeat([]error{core.ErrNotSent}, len(msgs))
			}
			errs[i] = err
		}
	}
	if errs != nil {
		return errs
	}
	return p.PublishPort.Publish(ctx, msgs)
}
