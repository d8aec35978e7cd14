package overdue

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallersWaitWhileTheAllowanceIsExceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := Gate{Allowance: 10}
		wantWait := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			err := g.Pass(t.Context())
			if waited := time.Since(began); err != nil || waited != want {
				t.Errorf("waited %s, want %s: %v", waited, want, err)
			}
		}
		for range 2 {
			g.Abandon(10, func() { time.Sleep(time.Minute) })
			wantWait(0)
			g.Abandon(1, func() { time.Sleep(time.Second) })
			g.Abandon(1, func() { time.Sleep(2 * time.Second) })
			wantWait(2 * time.Second)
			wantWait(0)
			time.Sleep(time.Minute)
		}
	})
}

func TestACallerWhoHasLeftDoesNotPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open, closed Gate
		closed.Abandon(1, func() { <-t.Context().Done() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, g := range []*Gate{&closed, &open} {
			if err := g.Pass(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v", err)
			}
		}
	})
}
