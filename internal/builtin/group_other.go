//go:build !unix

package builtin

import (
	"os"
	"os/exec"
)

// setProcessGroup does nothing: this platform has no process groups.
func setProcessGroup(*exec.Cmd) {}

// terminateGroup kills the process: this platform has no SIGTERM.
func terminateGroup(leader *os.Process) error { return leader.Kill() }

func endedByStopSignal(*os.ProcessState) bool { return false }

func killGroup(leader *os.Process) { _ = leader.Kill() }
