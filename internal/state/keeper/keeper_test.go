package keeper_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

// start begins a renewal whose calls each take some time, and of which the first ones fail. calls lists when they began.
func start(k *keeper.Keeper, interval, takes time.Duration, failures int) (_ *keeper.Renewal, calls func() string) {
	var mu sync.Mutex
	var times []time.Duration
	r := k.Renewal(interval, func(ctx context.Context) error {
		mu.Lock()
		times = append(times, time.Since(time.Now().Truncate(time.Hour)))
		mu.Unlock()
		wait.Sleep(ctx, takes)
		failures--
		if failures >= 0 {
			return errors.New("the store is down")
		}
		return nil
	})
	r.Start()
	return r, func() string {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		return fmt.Sprint(times)
	}
}

func withKeeper(t *testing.T, test func(*testing.T, *keeper.Keeper)) {
	synctest.Test(t, func(t *testing.T) {
		k := keeper.New(context.Background())
		defer k.Close()
		test(t, k)
	})
}

func expect(t *testing.T, calls func() string, want string) {
	t.Helper()
	if got := calls(); got != want {
		t.Errorf("the calls were at %s, want %s", got, want)
	}
}

func TestRenewalsAreDueTogetherAndWaitForNoOther(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *keeper.Keeper) {
		time.Sleep(time.Second)
		_, hanging := start(k, 5*time.Second, time.Hour, 0)
		time.Sleep(2 * time.Second)
		_, later := start(k, 5*time.Second, time.Second, 0)
		_, quicker := start(k, 4*time.Second, 0, 0)
		time.Sleep(13 * time.Second)
		synctest.Wait()
		k.Close()
		time.Sleep(time.Minute)
		expect(t, hanging, "[6s]")
		expect(t, later, "[6s 11s 16s]")
		expect(t, quicker, "[5s 9s 13s]")
	})
}

func TestAFailedRenewalIsRepeatedSoon(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *keeper.Keeper) {
		r, calls := start(k, 5*time.Second, 0, 2)
		time.Sleep(5100 * time.Millisecond)
		r.Start()
		time.Sleep(5 * time.Second)
		expect(t, calls, "[5s 5.25s 5.5s 10s]")
	})
}

func TestAHurriedRenewalFollowsItsCallInProgress(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *keeper.Keeper) {
		r, calls := start(k, 5*time.Second, time.Second, 0)
		k.RenewAll()
		r.Hurry()
		time.Sleep(7 * time.Second)
		expect(t, calls, "[0s 1s 5s]")
	})
}

func TestEndWaitsForTheCallInProgress(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *keeper.Keeper) {
		r, calls := start(k, 5*time.Second, time.Second, 1)
		r.Hurry()
		began := time.Now()
		r.End()
		if time.Since(began) != time.Second {
			t.Errorf("End returned after %s", time.Since(began))
		}
		time.Sleep(time.Minute)
		expect(t, calls, "[0s]")
	})
}
