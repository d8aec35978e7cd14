package builtin

import (
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

const maxExcerpt = 2 << 10

// excerpt is an io.Writer that keeps the start and end of a process's output for an error.
type excerpt struct{ kept []byte }

func (e *excerpt) Write(p []byte) (int, error) {
	e.kept = append(e.kept, p...)
	if len(e.kept) > 4*maxExcerpt {
		e.kept = keepEnds(e.kept, maxExcerpt)
	}
	return len(p), nil
}

func (e *excerpt) reset() { e.kept = e.kept[:0] }

func (e *excerpt) String() string { return strings.TrimSpace(errtext.Cut(string(e.kept), maxExcerpt)) }

// keepEnds shrinks b in place to its first and last n bytes. Callers later cut the
// result to n bytes or fewer, which removes the unmarked join.
func keepEnds(b []byte, n int) []byte { return append(b[:n], b[len(b)-n:]...) }
