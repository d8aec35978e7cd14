//go:build !linux

package builtin

import "os/exec"

// setParentDeathSignal does nothing on this platform. A worker reads EOF when its host dies.
func setParentDeathSignal(*exec.Cmd) {}
