package cli

import "github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"

// Exit codes of all commands.
const (
	ExitOK          = app.ExitOK          // 0: success
	ExitFailed      = app.ExitFailed      // 1: complete or partial failure
	ExitUsage       = app.ExitUsage       // 2: invalid command line
	ExitUnreachable = app.ExitUnreachable // 69: a broker cannot be reached
	ExitConfig      = app.ExitConfig      // 78: invalid config, or one that the broker does not support
)
