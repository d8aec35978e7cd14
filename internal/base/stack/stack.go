// Package stack saves new goroutines the repeated growth of their stacks.
package stack

import "runtime"

// Grow gives the calling goroutine room for a call to a server. Call it while the goroutine has few frames.
//
// The runtime doubles a stack that is full, and adjusts every frame as it does so. A publish on a new goroutine would do that
// several times, with up to 50 frames, and each copy costs several microseconds.
//
//go:noinline
func Grow() {
	var frame [24 << 10]byte
	runtime.KeepAlive(&frame)
}
