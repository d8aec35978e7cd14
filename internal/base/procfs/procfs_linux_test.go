package procfs

import (
	"os/exec"
	"syscall"
	"testing"
	"time"
)

func TestActivityShowsThatAProcessHasRunBetweenTwoStops(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", "while :; do :; done")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	signalUntil := func(signal syscall.Signal, condition func(Activity) bool) Activity {
		t.Helper()
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
			activity := ActivityOf(cmd.Process.Pid)
			if condition(activity) {
				return activity
			}
			if time.Now().After(deadline) {
				t.Fatalf("after %v: %+v", signal, activity)
			}
		}
	}
	isStopped := func(a Activity) bool { return a.Stopped }
	first := signalUntil(syscall.SIGSTOP, isStopped)
	signalUntil(syscall.SIGCONT, func(a Activity) bool { return !a.Stopped && a.CPUTicks > first.CPUTicks })
	if second := signalUntil(syscall.SIGSTOP, isStopped); second == first {
		t.Errorf("both stops have the activity %+v", first)
	}
}
