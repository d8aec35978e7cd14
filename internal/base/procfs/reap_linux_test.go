package procfs

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOrphansAreReapedAndDirectChildrenKeepTheirStatus(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil { // inherit orphans as PID 1 does
		t.Fatal(err)
	}
	start := func(script string, wantZombies int) *exec.Cmd {
		cmd := exec.Command("/bin/sh", "-c", script)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(time.Minute); len(zombies()) != wantZombies; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("zombies %v, want %d", zombies(), wantZombies)
			}
		}
		return cmd
	}
	cmd := start("sleep 60 & sleep 60 & kill -KILL 0", 3)
	reap(nil)
	if err := cmd.Wait(); err == nil || err.Error() != "signal: killed" || len(zombies()) != 0 {
		t.Fatalf("wait: %v, zombies %v", err, zombies())
	}
	unclaimed := start("true", 1)
	reap(map[int]int{unclaimed.Process.Pid: unclaimedScans})
	if left := zombies(); len(left) != 0 {
		t.Errorf("zombies %v", left)
	}
}
