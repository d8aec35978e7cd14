//go:build !linux

package builtin

import "os/exec"

// dieWithThread does nothing: here a worker notices its host's exit as the end of stdin.
func dieWithThread(*exec.Cmd) {}
