package wakeorder

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const limit = 200 * time.Millisecond

// newFleet returns workers that have read the server's clock at different times.
func newFleet(n int) []Order {
	fleet := make([]Order, n)
	for position := range fleet {
		fleet[position].SetPosition(position, n, time.Now().Add(time.Hour))
		time.Sleep(333 * time.Millisecond)
	}
	return fleet
}

func delaysOf(fleet []Order, dueIn time.Duration) (millis []int64) {
	for i := range fleet {
		millis = append(millis, fleet[i].ClaimDelay(dueIn, limit).Milliseconds())
	}
	return millis
}

func TestTwoArePreferredAndAllTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(9)
		firstBackups := map[int]bool{}
		for range fleet {
			foreseen := delaysOf(fleet, rotationInterval)
			time.Sleep(rotationInterval)
			delays := delaysOf(fleet, 0)
			if !slices.Equal(delays, foreseen) || !slices.Equal(slices.Sorted(slices.Values(delays)), []int64{0, 0, 10, 20, 40, 80, 160, 200, 200}) {
				t.Errorf("the delays are %v, and were foreseen as %v", delays, foreseen)
			}
			firstBackups[slices.Index(delays, 10)] = true
		}
		if len(firstBackups) != len(fleet) {
			t.Errorf("only %v were the first backup", firstBackups)
		}
	})
}

func TestASmallOrUnknownFleetClaimsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, fleet := range [][]Order{make([]Order, 5), newFleet(1), newFleet(2)} {
			if slices.Max(delaysOf(fleet, 0)) > 0 || fleet[0].HasBackups() {
				t.Errorf("one of %d workers waits", len(fleet))
			}
		}
		if !newFleet(3)[0].HasBackups() {
			t.Error("three workers have no backup")
		}
	})
}

func TestABackupIsPromotedUntilItMissesTwiceInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(3)
		o := &fleet[slices.Index(delaysOf(fleet, 0), 10)]
		for i, race := range []struct{ waits, wins bool }{
			{waits: true}, {waits: true, wins: true}, {}, {wins: true}, {}, {}, {waits: true},
		} {
			if waits := o.ClaimDelay(0, limit) > 0; waits != race.waits {
				t.Errorf("race %d: it waits: %v", i, waits)
			}
			o.NoteClaim(race.wins)
			o.NoteClaim(false) // A claim that no notification has caused is no race.
		}
	})
}

func TestAWinOfAPreferredWorkerIsNoPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(3)
		o := &fleet[slices.Index(delaysOf(fleet, rotationInterval), 10)]
		o.ClaimDelay(0, limit)
		o.NoteClaim(true)
		if o.ClaimDelay(rotationInterval, limit) == 0 {
			t.Error("it is promoted")
		}
	})
}

func TestAWakeDelayEndsWhenTheWorkerBecomesPreferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(9)
		earlyEnds := 0
		for range 200 {
			time.Sleep(7 * time.Millisecond)
			for i := range fleet {
				o := &fleet[i]
				wakeDelay, claimDelay := o.WakeDelay(rotationInterval, limit), o.ClaimDelay(rotationInterval, limit)
				if wakeDelay == claimDelay {
					continue
				}
				earlyEnds++
				becomesPreferred := o.ClaimDelay(rotationInterval+wakeDelay, limit) == 0 && o.ClaimDelay(rotationInterval+wakeDelay-1, limit) > 0
				if wakeDelay <= 0 || wakeDelay > claimDelay || !becomesPreferred {
					t.Fatalf("worker %d wakes after %s, and would claim after %s", i, wakeDelay, claimDelay)
				}
			}
		}
		if earlyEnds == 0 {
			t.Error("no delay has ended early")
		}
	})
}
