//go:build !unix

package builtin

import "os"

// isDrained cannot look into a pipe here, so a worker counts as booted once started.
func isDrained(*os.File) bool { return true }
