package fleet

import (
	"strings"
	"testing"
)

func TestLongReasonKeepsTheErrorBetweenItsFrames(t *testing.T) {
	t.Parallel()
	reason := "handler for *: worker cannot start: exit status 1: file:///srv/shop/releases/current/worker.mjs:19\nconst x = {;\n           ^\n" +
		"SyntaxError: Unexpected token ';'\n" + strings.Repeat("    at ModuleLoader.load (node:internal/modules/esm/loader:544:27)\n", 5) + "Node.js v20.20.2"
	got := shortReason(reason)
	if !strings.Contains(got, "SyntaxError: Unexpected token") || len(got) > 200 {
		t.Errorf("got %q", got)
	}
}
