package procfs

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// unclaimedScans is how long a zombie that may be a direct child is left for its owner.
const unclaimedScans = 60

// ReapOrphans reaps the zombies that this process inherits as PID 1, until ctx ends.
//
// wait(-1) would steal exit statuses from os/exec. A direct child is in our process
// group or leads its own, so any other zombie is an orphan and is reaped at the
// next scan. The rest are reaped when nobody has waited for them for a minute.
func ReapOrphans(ctx context.Context) {
	var seen map[int]int
	for wait.Sleep(ctx, time.Second) {
		seen = reap(seen)
	}
}

// reap makes one scan. It takes and returns how many scans each zombie has survived.
func reap(seen map[int]int) map[int]int {
	left := map[int]int{}
	for pid, group := range zombies() {
		if (group == pid || group == syscall.Getpgrp()) && seen[pid] < unclaimedScans {
			left[pid] = seen[pid] + 1
			continue
		}
		_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // fails only if it is gone
	}
	return left
}

// zombies returns the process group of each exited child, by pid.
func zombies() map[int]int {
	groups := map[int]int{}
	// Without /proc there is nothing to find.
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // it may be gone
		afterName := string(stat[bytes.LastIndexByte(stat, ')')+1:])
		var parent, group int
		if _, err := fmt.Sscanf(afterName, " Z %d %d", &parent, &group); err == nil && parent == os.Getpid() {
			groups[pid] = group
		}
	}
	return groups
}
