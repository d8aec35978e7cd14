package e2e

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/creack/pty"
	"golang.org/x/term"
)

// Terminal is a program that runs on a terminal of its own.
type Terminal struct {
	*Program
	tty    *os.File // the user's side
	Device *os.File // the program's side, kept open to ask for its state
	// InitialState is the state of the terminal before the program started.
	InitialState *term.State
}

// StartTerminal runs a binary on a terminal of this size. With a file its stdout
// is that file.
func (l *Lab) StartTerminal(rows, cols uint16, stdout *os.File, args ...string) *Terminal {
	l.T.Helper()
	path, err := Stock()
	if err != nil {
		l.T.Fatal(err)
	}
	tty, own, err := pty.Open()
	if err != nil {
		l.T.Fatal(err)
	}
	before, err := term.GetState(int(own.Fd()))
	if err != nil {
		l.T.Fatal(err)
	}
	x := &Terminal{Program: &Program{t: l.T, Ended: make(chan struct{})}, tty: tty, Device: own, InitialState: before}
	x.Resize(rows, cols)
	x.Cmd = exec.Command(path, append([]string{"--config", l.ConfigFile}, args...)...)
	x.Cmd.Env = []string{"TERM=xterm", StateEnv()}
	x.Cmd.Stdin = own
	x.Cmd.Stdout = own
	x.Cmd.Stderr = own
	if stdout != nil {
		x.Cmd.Stdout = stdout
	}
	// The terminal at file descriptor 0 becomes the controlling terminal.
	x.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := x.Cmd.Start(); err != nil {
		l.T.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		_, _ = io.Copy(&x.Stdout, tty)
	}()
	go func() {
		_ = x.Cmd.Wait()
		close(x.Ended)
	}()
	l.T.Cleanup(func() {
		x.Kill()
		own.Close()
		tty.Close()
		<-read
	})
	return x
}

// Resize changes the terminal's size.
func (x *Terminal) Resize(rows, cols uint16) {
	x.t.Helper()
	if err := pty.Setsize(x.tty, &pty.Winsize{Rows: rows, Cols: cols}); err != nil {
		x.t.Fatal(err)
	}
}

// Press types keys.
func (x *Terminal) Press(keys string) {
	x.t.Helper()
	if _, err := io.WriteString(x.tty, keys); err != nil {
		x.t.Fatal(err)
	}
}

// Shows waits until the output contains all parts.
func (x *Terminal) Shows(limit time.Duration, parts ...string) {
	x.t.Helper()
	for _, part := range parts {
		Eventually(x.t, limit, "the terminal shows "+part, func() bool { return strings.Contains(x.Stdout.String(), part) })
	}
}

// Frame returns the lines of the last complete frame.
func (x *Terminal) Frame() []string {
	frames := strings.Split(x.Stdout.String(), "\x1b[H")
	for i := len(frames) - 1; i > 0; i-- {
		if text, _, complete := strings.Cut(frames[i], "\x1b[J"); complete {
			return strings.Split(strings.ReplaceAll(text, "\x1b[K", ""), "\r\n")
		}
	}
	return nil
}
