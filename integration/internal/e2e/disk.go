package e2e

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// disk is where one server has its files: a small file system of its own that a test can
// fill, where this user may mount one.
type disk struct {
	dir   string
	small bool
}

// mounted mounts a file system until its input, a pipe that the test holds, ends: so it
// goes with the test process, however that ends.
const mounted = `mount -t tmpfs -o size=200m,mode=777 tmpfs "$1" && echo mounted && cat >/dev/null; umount -l "$1"`

// newDisk is a disk that is gone with the test.
func newDisk(t *testing.T) *disk {
	t.Helper()
	d := &disk{dir: t.TempDir()}
	mount := exec.Command("sh", "-c", mounted, "disk", d.dir)
	mount.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // which no Ctrl-C reaches
	held, err := mount.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	told, err := mount.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := mount.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		held.Close()
		mount.Wait()
	})
	line, _ := bufio.NewReader(told).ReadString('\n')
	d.small = line != ""
	return d
}

func (d *disk) filler() string { return filepath.Join(d.dir, "filler") }

// fill leaves no room at all.
func (d *disk) fill(t *testing.T) {
	t.Helper()
	if !d.small {
		t.Skip("a disk that can be full needs the right to mount one: run this as root")
	}
	file, err := os.Create(d.filler())
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := io.Copy(file, zeros{}); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}

func (d *disk) free(t *testing.T) {
	t.Helper()
	if err := os.Remove(d.filler()); err != nil {
		t.Fatal(err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
