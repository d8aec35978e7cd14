package wait

import "sync/atomic"

// Once is sync.OnceValue whose callers wait on a channel. A wait for a mutex would stop the virtual
// clock of a test.
func Once[T any](read func() T) func() T {
	var value T
	var started atomic.Bool
	done := make(chan struct{})
	return func() T {
		if !started.Swap(true) {
			defer close(done)
			value = read()
			return value
		}
		<-done
		return value
	}
}
