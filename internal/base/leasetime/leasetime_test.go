package leasetime_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/leasetime"
)

func TestContactCountsFromTheEndOfTheLatestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxGap = 5 * time.Second
		var c leasetime.Contact
		succeed := func() { c.Succeed(maxGap) }
		for _, step := range []struct {
			name  string
			do    func()
			after time.Duration
			want  time.Duration
		}{
			{name: "no call yet", do: func() {}, after: time.Hour, want: leasetime.Always},
			{name: "a first call", do: c.Try, after: maxGap, want: leasetime.Always},
			{name: "a success in time", do: succeed, after: maxGap, want: leasetime.Always},
			{name: "a call that stalls", do: c.Try, after: time.Second, want: 0},
			{name: "a late success", do: succeed, after: 2 * time.Second, want: 2 * time.Second},
			{name: "the next success", do: succeed, after: 2 * time.Second, want: 4 * time.Second},
			{name: "a failure elsewhere", do: c.Interrupt, after: time.Second, want: time.Second},
			{name: "no more calls", do: c.Suspend, after: time.Minute, want: time.Minute + time.Second},
			{name: "a first call that fails", do: c.Try, after: 2 * maxGap, want: 0},
		} {
			step.do()
			time.Sleep(step.after)
			got := c.Unbroken(maxGap)
			if got != step.want {
				t.Errorf("%s: %v, want %v", step.name, got, step.want)
			}
		}
	})
}

func TestTermLapsesBeforeItsLeaseUnlessItIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 10 * time.Second
		var term leasetime.Term
		check := func(lapsed <-chan struct{}, after time.Duration, want bool) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			isClosed := false
			select {
			case <-lapsed:
				isClosed = true
			default:
			}
			if isClosed != want || term.HasLapsed() != want {
				t.Errorf("closed: %v, lapsed: %v, want %v", isClosed, term.HasLapsed(), want)
			}
		}
		term.Renew(time.Now(), lease)
		first := term.Lapsed()
		check(first, 8*time.Second, false)
		term.Renew(time.Now().Add(-2*time.Second), lease)
		check(first, 7*time.Second-1, false)
		check(first, 1, true)
		term.Renew(time.Now(), lease)
		check(term.Lapsed(), 8*time.Second, false)
		check(term.Lapsed(), time.Second, true)
	})
}
