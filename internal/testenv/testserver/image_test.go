package testserver

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func imageForTests(t *testing.T) Image {
	t.Helper()
	image := ImageOf("redis")
	if image == "" {
		t.Skip("CONSUMER_TEST_IMAGES names no image of Redis: make test-full does")
	}
	return image
}

func TestAContainerAndItsVolumesAreGoneWhenItsProgramHasEnded(t *testing.T) {
	t.Parallel()
	image := imageForTests(t)
	for name, end := range map[string]func(*Process){
		"killed":             (*Process).Kill,
		"killed when paused": func(p *Process) { p.Pause(); p.Kill() },
		"stopped":            (*Process).Stop,
		"by itself":          func(p *Process) { p.signal(syscall.SIGUSR1); <-p.Ended() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			programs := Programs{Image: image, Log: filepath.Join(t.TempDir(), "log")}
			p, err := programs.Start("sh", "-c", "trap exit TERM USR1; echo ready; while :; do sleep 0.1; done")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(p.Kill)
			expectSoon(t, "the program runs", func() bool { return programs.Tail() == "ready\n" })
			volumes := inspect(t, p.container, "{{range .Mounts}}{{.Name}} {{end}}")
			if len(volumes) == 0 {
				t.Fatal("the image has no volume, so that nothing is tested")
			}
			end(p)
			if exists("container", p.container) {
				t.Error("the container is still there")
			}
			for _, volume := range volumes {
				if exists("volume", volume) {
					t.Errorf("volume %s is still there", volume)
				}
			}
		})
	}
}

func TestAnImageThatIsMissingIsNamed(t *testing.T) {
	t.Parallel()
	imageForTests(t)
	_, err := Programs{Image: "localhost:1/nobody/has:this"}.Output("true")
	if err == nil || !strings.Contains(err.Error(), "nobody/has") {
		t.Errorf("the error is %v", err)
	}
}

func inspect(t *testing.T, container, format string) []string {
	t.Helper()
	out, err := exec.Command("docker", "inspect", "--format", format, container).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}

func exists(kind, name string) bool {
	return exec.Command("docker", kind, "inspect", name).Run() == nil
}

func expectSoon(t *testing.T, what string, check func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !check(); {
		if time.Now().After(deadline) {
			t.Fatalf("not within 20 s: %s", what)
		}
		<-time.After(10 * time.Millisecond)
	}
}
