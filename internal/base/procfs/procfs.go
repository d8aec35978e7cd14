// Package procfs measures and reaps OS processes through Linux's /proc.
package procfs

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// Resident returns the resident memory of a process in bytes. It fails on systems
// other than Linux.
func Resident(pid int) (int64, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/statm")
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(text)
	if len(fields) < 2 {
		return 0, fmt.Errorf("statm of %d has %d fields", pid, len(fields))
	}
	pages, err := strconv.ParseInt(string(fields[1]), 10, 64)
	return pages * int64(os.Getpagesize()), err
}

// Activity is a sample of a process. Two are equal if it has not run between them.
type Activity struct {
	// Stopped is true after SIGSTOP or Ctrl-Z, and false while a debugger holds the process.
	Stopped bool
	// CPUTicks is its user and system time.
	CPUTicks int64
}

// ActivityOf returns the zero value for a process that is gone, and on systems other than Linux.
func ActivityOf(pid int) Activity {
	// These indexes count from the end of the program's name, which may contain spaces.
	const state, userTime, systemTime = 0, 11, 12
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) <= systemTime {
		return Activity{}
	}
	user, _ := strconv.ParseInt(string(fields[userTime]), 10, 64)
	system, _ := strconv.ParseInt(string(fields[systemTime]), 10, 64)
	return Activity{Stopped: string(fields[state]) == "T", CPUTicks: user + system}
}
