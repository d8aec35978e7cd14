package e2e

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Program is one running binary.
type Program struct {
	t      *testing.T
	Cmd    *exec.Cmd
	Stdin  io.WriteCloser
	Stdout Buffer
	Stderr Buffer
	Ended  chan struct{}

	isGroup bool
}

// Start runs a binary with the lab's config and ledger; it is killed with the
// test.
func (l *Lab) Start(binary Binary, env []string, args ...string) *Program {
	l.T.Helper()
	return l.launch(nil, binary, env, args...)
}

// StartInto is Start with standard output sent to a writer.
func (l *Lab) StartInto(stdout io.Writer, binary Binary, args ...string) *Program {
	l.T.Helper()
	return l.launch(stdout, binary, nil, args...)
}

func (l *Lab) launch(stdout io.Writer, binary Binary, env []string, args ...string) *Program {
	l.T.Helper()
	path, err := binary()
	if err != nil {
		l.T.Fatal(err)
	}
	p := &Program{t: l.T, Ended: make(chan struct{})}
	p.Cmd = exec.Command(path, append([]string{"--config", l.ConfigFile}, args...)...)
	p.Cmd.Dir = l.Dir
	p.Cmd.Env = append([]string{"LEDGER=" + l.LedgerFile, "STARTED=" + l.started, "PATH=" + os.Getenv("PATH"), StateEnv()}, env...)
	if mutant := os.Getenv("CONSUMER_MUTANT"); mutant != "" {
		p.Cmd.Env = append(p.Cmd.Env, "CONSUMER_MUTANT="+mutant)
	}
	p.Cmd.Stdout = &p.Stdout
	p.Cmd.Stderr = &p.Stderr
	if stdout != nil {
		p.Cmd.Stdout = stdout
	}
	return l.supervise(p, args)
}

// StartShell runs a command line in the lab's directory, with only StateEnv and the given environment. Signals
// reach its whole process group, as they do from a terminal.
func (l *Lab) StartShell(env []string, line string) *Program {
	l.T.Helper()
	p := &Program{t: l.T, Ended: make(chan struct{}), isGroup: true}
	p.Cmd = exec.Command("sh", "-c", line)
	p.Cmd.Dir = l.Dir
	p.Cmd.Env = append([]string{StateEnv()}, env...)
	p.Cmd.Stdout = &p.Stdout
	p.Cmd.Stderr = &p.Stderr
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return l.supervise(p, []string{line})
}

// supervise starts a program and kills it with the test.
func (l *Lab) supervise(p *Program, args []string) *Program {
	l.T.Helper()
	var err error
	p.Stdin, err = p.Cmd.StdinPipe()
	if err != nil {
		l.T.Fatal(err)
	}
	if err := p.Cmd.Start(); err != nil {
		l.T.Fatal(err)
	}
	go func() {
		_ = p.Cmd.Wait()
		close(p.Ended)
	}()
	l.T.Cleanup(func() {
		p.Kill()
		if stderr := p.Stderr.String(); l.T.Failed() {
			l.T.Logf("end of the stderr of %v: %s", args, stderr[max(0, len(stderr)-4000):])
		}
	})
	return p
}

// Run runs a binary to its end and returns its exit code and output.
func (l *Lab) Run(binary Binary, args ...string) (code int, stdout, stderr string) {
	l.T.Helper()
	p := l.Start(binary, nil, args...)
	code = p.Wait(60 * time.Second)
	return code, p.Stdout.String(), p.Stderr.String()
}

// Signal sends a signal to the program.
func (p *Program) Signal(sig os.Signal) {
	if p.isGroup && !p.Exited() {
		_ = syscall.Kill(-p.Cmd.Process.Pid, sig.(syscall.Signal))
		return
	}
	_ = p.Cmd.Process.Signal(sig)
}

// Kill sends SIGKILL and waits for the program to exit.
func (p *Program) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.Ended
}

// Wait returns the exit code, or -1 after a signal. The test fails if the program still runs after
// limit.
func (p *Program) Wait(limit time.Duration) int {
	p.t.Helper()
	defer logLongWait(p.t, time.Now(), limit, "the program ends")
	select {
	case <-p.Ended:
	case <-time.After(withSlack(limit)):
		p.Kill()
		p.t.Fatalf("%s did not end within %s:\n%s", p.Cmd, withSlack(limit), p.Stderr.Tail())
	}
	return p.Cmd.ProcessState.ExitCode()
}

// Stop waits until the host has started, sends SIGTERM and expects exit code 0.
func (p *Program) Stop(limit time.Duration) {
	p.t.Helper()
	Eventually(p.t, 10*time.Second, "the host has started", func() bool {
		return strings.Contains(p.Stderr.String(), "host.start")
	})
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(limit); code != 0 {
		p.t.Fatalf("%s ended with exit code %d after SIGTERM:\n%s", p.Cmd, code, p.Stderr.Tail())
	}
}

// Exited reports whether the program has exited.
func (p *Program) Exited() bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}

// AwaitKilled waits for the program to be ended by a signal.
func (p *Program) AwaitKilled() {
	p.t.Helper()
	if code := p.Wait(20 * time.Second); code != -1 {
		p.t.Fatalf("the program ended with exit code %d in place of SIGKILL:\n%s", code, p.Stderr.Tail())
	}
}
