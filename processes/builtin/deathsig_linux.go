package builtin

import (
	"os/exec"
	"syscall"
)

// dieWithThread has the kernel kill the command when the thread that starts it
// ends, and so when the host is killed. Call it after ownGroup.
func dieWithThread(cmd *exec.Cmd) { cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL }
