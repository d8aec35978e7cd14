package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// openCount counts the values that are open.
type openCount struct{ n *int }

func (c openCount) Close() { *c.n-- }

func TestSharedValueLivesAsLongAsItIsUsedOrKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open := 0
		s := NewShared(func() (openCount, error) {
			open++
			return openCount{&open}, nil
		})
		use := func(keep time.Duration) func() {
			_, release, _ := s.UseAndKeep(keep)
			return release
		}
		expect := func(after time.Duration, want int, when string) {
			t.Helper()
			<-time.After(after)
			synctest.Wait()
			if open != want {
				t.Fatalf("%s: %d are open, want %d", when, open, want)
			}
		}
		first, second := use(time.Minute), use(0)
		expect(0, 1, "with two users")
		first()
		expect(0, 1, "with one user")
		second()
		expect(0, 0, "after the last user")

		use(time.Minute)()
		expect(40*time.Second, 1, "while it is kept")
		use(time.Minute)()
		expect(40*time.Second, 1, "while it is kept again")
		release := use(0)
		expect(time.Hour, 1, "with a user after that time")
		release()
		expect(0, 0, "after that user")

		use(time.Minute)()
		expect(2*time.Minute, 0, "after it was kept")

		use(time.Minute)()
		release = use(time.Minute)
		s.Close()
		expect(0, 1, "with a user after Close")
		release()
		expect(0, 0, "without a user after Close")
	})
}
