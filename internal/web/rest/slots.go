package rest

import (
	"bufio"
	"context"
	"io"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

const (
	maxJobLists    = 8
	maxDeadLists   = 4 // each holds a page of several MiB
	maxLargeBodies = 8
	// maxHugeBodies limits the concurrent requests whose bodies exceed maxBodyBytes.
	maxHugeBodies  = 2
	largeBodyBytes = 64 << 10
)

// slots bounds the memory of one kind of request by limiting how many run at once.
type slots chan struct{}

// acquire waits for a free slot. It returns a 429 problem if that takes too long.
func (s slots) acquire(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return problem(http.StatusTooManyRequests, "the limit of %d concurrent requests of this kind is reached", cap(s))
	}
}

func (s slots) release() { <-s }

// run calls serve in a slot, or answers 429.
func (s slots) run(w http.ResponseWriter, r *http.Request, serve func()) {
	if err := s.acquire(r.Context()); err != nil {
		w.Header().Set("Retry-After", "5")
		WriteProblem(w, statusOf(err), err.Error())
		return
	}
	defer s.release()
	serve()
}

// limit makes an operation run in a slot.
func (s slots) limit(op huma.Operation) huma.Operation {
	op.Middlewares = append(op.Middlewares, func(call huma.Context, next func(huma.Context)) {
		r, w := humago.Unwrap(call)
		s.run(w, r, func() { next(call) })
	})
	return op
}

// hasLargeBody reads ahead in a chunked body, so that small requests never wait for a slot.
func hasLargeBody(r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > largeBodyBytes
	}
	body := bufio.NewReaderSize(r.Body, largeBodyBytes)
	r.Body = io.NopCloser(body) // the server closes the original
	_, err := body.Peek(largeBodyBytes)
	return err == nil
}
