package concurrency

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestPermitIsRenewedAndReturnsWithinOneLease(t *testing.T) {
	simulate(t, func(_ *testing.T, f *fleet) {
		first := f.start(1, "concurrency: 1, "+byTenant(1))
		f.push(1, "a", 100*time.Second)
		f.wantStarted(time.Second, "a", 1)
		f.start(1, byTenant(1))
		f.push(1, "a", 0)
		f.wantStarted(3*state.LeaseTime, "a", 1)
		first.store.Down.Store(true)
		f.wantStarted(state.LeaseTime/2, "a", 1)
		f.wantStarted(state.LeaseTime/2+maxPoll, "a", 2)
	})
}

func TestAbandonedHandlerKeepsItsPermit(t *testing.T) {
	simulate(t, func(_ *testing.T, f *fleet) {
		f.start(1, "handler_timeout: 1s, retry: {max_attempts: 1}, "+byTenant(1))
		f.push(1, "a", 40*time.Second)
		f.push(1, "a", 0)
		f.wantStarted(39*time.Second, "a", 1)
		f.wantStarted(time.Second+50*ms, "a", 2)
		f.finish(1)
	})
}

func TestOutageStartsNothingAndLosesNoFreeing(t *testing.T) {
	for _, fault := range []string{"refused", "lost replies"} {
		t.Run(fault, func(t *testing.T) {
			simulate(t, func(_ *testing.T, f *fleet) {
				n := f.start(1, byTenant(2))
				f.push(6, "a", time.Second)
				f.wantStarted(500*ms, "a", 2)
				n.store.Down.Store(fault == "refused")
				n.store.LosesReplies.Store(true)
				f.wantStarted(3*time.Second, "a", 2)
				n.store.Down.Store(false)
				n.store.LosesReplies.Store(false)
				f.wantStarted(500*ms, "a", 4)
				f.finish(2)
			})
		})
	}
}

func TestNewLimitCountsRunningJobs(t *testing.T) {
	simulate(t, func(_ *testing.T, f *fleet) {
		old := f.start(1, byTenant(3))
		f.push(3, "a", 10*time.Second)
		f.wantStarted(time.Second, "a", 3)
		old.Shutdown()
		f.start(1, byTenant(4))
		f.push(3, "a", 20*time.Second)
		f.wantStarted(8*time.Second, "a", 4)
		f.wantStarted(time.Second+2*maxPoll, "a", 6) // the old host has freed its permits before it ended
		f.finish(4)
	})
}

func TestBulkCallDoesNotStartOnExpiredPermits(t *testing.T) {
	simulate(t, func(_ *testing.T, f *fleet) {
		first := f.start(1, "concurrency: 1, "+byTenant(1))
		f.pushType("bulk", 1, "a", time.Second) // its batch is due after 30 s
		time.Sleep(time.Second)
		first.store.Down.Store(true)
		f.start(1, byTenant(1))
		f.push(2, "a", 20*time.Second) // the first host may fetch one of them
		f.wantStarted(31*time.Second, "a", 1)
		first.store.Down.Store(false)
		f.wantStarted(2*time.Second, "a", 1)
		f.finish(1)
	})
}

func TestListShowsBusiestKeys(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		n, long := f.start(2, byTenant(2)), "é \n;"+strings.Repeat("x", 200)
		f.push(1, long, time.Minute)
		f.push(4, "busy", time.Minute)
		time.Sleep(2 * time.Second)
		keys, err := busiestOf(t, n.Service)
		testenv.Must(t, err)
		want := []KeyUsage{{Key: "busy", Hash: state.Hash("busy"), Running: 2, Waiting: 2}, {Key: long[:MaxLabelBytes], Hash: state.Hash(long), Running: 1}}
		if !slices.Equal(keys, want) {
			t.Errorf("got %+v, want %+v", keys, want)
		}
		f.finish(2)
	})
}
