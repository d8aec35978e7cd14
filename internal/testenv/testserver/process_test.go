package testserver

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// TestProgramEndsWithItsTestProcess runs itself as a test process that is killed or
// interrupted while a program runs: as a process group, and in a container where
// CONSUMER_TEST_IMAGES names an image of Redis.
func TestProgramEndsWithItsTestProcess(t *testing.T) {
	if image, ok := os.LookupEnv("TESTSERVER_IMAGE"); ok {
		runUntilEnded(t, Image(image))
		return
	}
	t.Parallel()
	for name, sig := range map[string]os.Signal{"killed": syscall.SIGKILL, "interrupted": syscall.SIGINT} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			group, _ := strconv.Atoi(endedDuring(t, "", sig))
			t.Cleanup(func() { syscall.Kill(-group, syscall.SIGKILL) })
			expectSoon(t, "the program is gone", func() bool { return syscall.Kill(-group, 0) != nil })
		})
		t.Run(name+" with a container", func(t *testing.T) {
			t.Parallel()
			image := imageForTests(t)
			container := endedDuring(t, image, sig)
			expectSoon(t, "the container is gone", func() bool { return !exists("container", container) })
		})
	}
}

// runUntilEnded prints the name of a program that runs and waits for its end.
func runUntilEnded(t *testing.T, image Image) {
	p, err := Programs{Image: image, Log: filepath.Join(t.TempDir(), "log")}.Start("sh", "-c", "sleep 600 & sleep 600")
	if err != nil {
		t.Fatal(err)
	}
	name := p.container
	if name == "" {
		name = strconv.Itoa(p.Group())
	}
	os.Stdout.WriteString("program " + name + "\n")
	<-p.Ended()
}

// endedDuring ends another test process that runs a program and returns the program's name.
func endedDuring(t *testing.T, image Image, sig os.Signal) (program string) {
	t.Helper()
	self := exec.Command(os.Args[0], "-test.run=^TestProgramEndsWithItsTestProcess$")
	self.Env = append(os.Environ(), "TESTSERVER_IMAGE="+string(image))
	out, err := self.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := self.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); program == "" && lines.Scan(); {
		program, _ = strings.CutPrefix(lines.Text(), "program ")
	}
	self.Process.Signal(sig)
	self.Wait()
	if program == "" {
		t.Fatal("the other process named no program")
	}
	return program
}
