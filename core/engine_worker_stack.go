package core

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
)

// goroutineID returns the calling goroutine's ID, which the runtime exposes only in stack traces.
func goroutineID() int64 {
	var buf [64]byte
	header := buf[:runtime.Stack(buf[:], false)]
	fields := bytes.Fields(header)
	if len(fields) < 2 {
		return 0
	}
	id, _ := strconv.ParseInt(string(fields[1]), 10, 64)
	return id
}

// goroutineStack returns a goroutine's stack trace, for the report of a stuck handler. It returns nil if the trace is
// not in the first 1 MiB of a full dump.
func goroutineStack(goid int64) []byte {
	buf := make([]byte, 1<<20)
	buf = buf[:runtime.Stack(buf, true)]
	for block := range bytes.SplitSeq(buf, []byte("\n\n")) {
		if bytes.HasPrefix(block, fmt.Appendf(nil, "goroutine %d ", goid)) {
			return bytes.Clone(block)
		}
	}
	return nil
}
