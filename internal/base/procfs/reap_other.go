//go:build !linux

package procfs

import "context"

// ReapOrphans does nothing on this system.
func ReapOrphans(context.Context) {}
