// Package testserver is what the packages that run real brokers for tests share:
// their programs, on this machine or in containers, which end with the test process,
// free ports, runners for TestMain, and what a missing broker does to a test.
package testserver

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// leash is the end of a shell script whose arguments are a command that ends with this
// process, however this one ends: beside the command a cat waits for the end of standard
// input, a pipe that the test process holds, and then the shell does what end says.
func leash(end string) string {
	return `exec 3<&0 </dev/null
{ cat <&3; ` + end + `; } >/dev/null 2>&1 &
exec "$@" 3<&-`
}

// Process is one program and its children: a process group of its own, or a container.
type Process struct {
	cmd       *exec.Cmd
	container string // its name; "" = a process group
	leash     io.Closer
	ended     chan struct{} // closed when the program has ended
}

// startGroup runs args as a process group of this machine.
func startGroup(out io.Writer, env, args []string) (*Process, error) {
	cmd := exec.Command("sh", append([]string{"-c", leash("kill -KILL 0"), "leash"}, args...)...)
	cmd.Env = append(inherited(env), env...)
	return (&Process{cmd: cmd}).start(out)
}

func (p *Process) start(out io.Writer) (*Process, error) {
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var err error
	if p.leash, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.ended = make(chan struct{})
	go func() {
		p.cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// Group is the id of the process group.
func (p *Process) Group() int { return p.cmd.Process.Pid }

// Container is the name of the container that it runs in; "" = none.
func (p *Process) Container() string { return p.container }

// Ended is closed when the program has ended, by itself or not, and its container is gone.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Stop asks the program to end (SIGTERM), waits for it and ends what is left of
// it. A paused program is resumed first.
func (p *Process) Stop() {
	p.Resume()
	p.signal(syscall.SIGTERM)
	<-p.ended
	p.Kill()
}

// Kill ends the program and its children at once (SIGKILL) and waits for its end.
func (p *Process) Kill() {
	p.leash.Close()
	<-p.ended
}

// Pause stops the program (SIGSTOP): connections stay, answers don't come.
func (p *Process) Pause() { p.signal(syscall.SIGSTOP) }

// Resume lets a paused program go on.
func (p *Process) Resume() { p.signal(syscall.SIGCONT) }

// signal reaches the program itself and not what ends it with the test process. That
// it has ended already is no fault.
func (p *Process) signal(sig syscall.Signal) {
	if p.container == "" {
		_ = p.cmd.Process.Signal(sig)
		return
	}
	_ = exec.Command("docker", "kill", fmt.Sprintf("--signal=%d", sig), p.container).Run()
}
