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
