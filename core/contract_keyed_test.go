package core_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestLongKeysAreShortenedAndStayApart(t *testing.T) {
	t.Parallel()
	const maxKeyBytes = 200
	binding := core.Binding{FairBy: "type"}
	start := strings.Repeat("x", maxKeyBytes)
	first := binding.KeyOfJob(&core.Job{Type: start + "a"})
	second := binding.KeyOfJob(&core.Job{Type: start + "b"})
	if first == second || len(first) > maxKeyBytes {
		t.Errorf("got %q and %q, want different keys of at most %d bytes", first, second, maxKeyBytes)
	}
}
