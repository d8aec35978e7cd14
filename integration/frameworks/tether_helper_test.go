package frameworks

import (
	"os/exec"
	"syscall"
)

// tetherScript runs its arguments, and kills its process group when its input ends.
const tetherScript = `"$@" </dev/null & read -r _; kill -KILL 0`

// startTethered starts a command of exec.CommandContext. The command and its children end with
// the context, and also if the test binary is killed.
func startTethered(cmd *exec.Cmd) error {
	cmd.Args = append([]string{"sh", "-c", tetherScript, "tether", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	// The kernel closes the pipe in the same way when this process dies.
	cmd.Cancel = input.Close
	return cmd.Start()
}
