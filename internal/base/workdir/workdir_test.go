package workdir

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

func TestACommandNeverStartsInARejectedDirectory(t *testing.T) {
	if _, err := exec.LookPath("touch"); err != nil {
		t.Skip(err)
	}
	old, rejected := t.TempDir(), t.TempDir()
	t.Chdir(old)
	cmd, started := exec.Command("touch", "ran"), make(chan error, 1)
	invalid := errors.New("invalid config")
	err := Enter(rejected, func() error {
		go func() { started <- Start(cmd) }()
		time.Sleep(100 * time.Millisecond) // lets a Start that does not wait fail the test
		return invalid
	})
	if !errors.Is(err, invalid) {
		t.Fatalf("Enter returned %v", err)
	}
	if err := errors.Join(<-started, cmd.Wait()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(old, "ran")); err != nil {
		t.Errorf("the command did not run in the old directory: %v", err)
	}
}
