package builtin

import (
	"os/exec"
	"syscall"
)

// setParentDeathSignal makes the kernel kill the command when the host dies. The signal is
// tied to the starting thread, which must outlive the command. Call it after setProcessGroup.
func setParentDeathSignal(cmd *exec.Cmd) { cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL }
