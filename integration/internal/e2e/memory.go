package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// PeakKiB is a process's VmHWM, 0 when it has ended.
func PeakKiB(pid int) int { return sizesOf(pid)["VmHWM:"] }

// PeakDataKiB is PeakKiB without the pages of the program's file, whose number depends on the page cache.
func PeakDataKiB(pid int) int {
	sizes := sizesOf(pid)
	return sizes["VmHWM:"] - sizes["RssFile:"]
}

func sizesOf(pid int) map[string]int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return nil
	}
	sizes := map[string]int{}
	for line := range strings.Lines(string(status)) {
		fields := strings.Fields(line)
		if len(fields) > 1 {
			sizes[fields[0]], _ = strconv.Atoi(fields[1])
		}
	}
	return sizes
}
