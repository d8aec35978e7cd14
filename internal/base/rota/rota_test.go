package rota

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const limit = 200 * time.Millisecond

// newFleet returns workers that have read the server's clock at different times.
func newFleet(n int) []Rota {
	fleet := make([]Rota, n)
	for place := range fleet {
		fleet[place].Set(place, n, time.Now().Add(time.Hour))
		time.Sleep(333 * time.Millisecond)
	}
	return fleet
}

func delaysOf(fleet []Rota, dueIn time.Duration) (millis []int64) {
	for i := range fleet {
		millis = append(millis, fleet[i].Answer(dueIn, limit).Milliseconds())
	}
	return millis
}

func TestTwoAreOnDutyAndAllTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(9)
		firstReserves := map[int]bool{}
		for range fleet {
			foreseen := delaysOf(fleet, shift)
			time.Sleep(shift)
			delays := delaysOf(fleet, 0)
			if !slices.Equal(delays, foreseen) || !slices.Equal(slices.Sorted(slices.Values(delays)), []int64{0, 0, 10, 20, 40, 80, 160, 200, 200}) {
				t.Errorf("the delays are %v, and were foreseen as %v", delays, foreseen)
			}
			firstReserves[slices.Index(delays, 10)] = true
		}
		if len(firstReserves) != len(fleet) {
			t.Errorf("only %v were the first reserve", firstReserves)
		}
	})
}

func TestASmallOrUnknownFleetAnswersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, fleet := range [][]Rota{make([]Rota, 5), newFleet(1), newFleet(2)} {
			if slices.Max(delaysOf(fleet, 0)) > 0 || fleet[0].HasReserves() {
				t.Errorf("one of %d workers waits", len(fleet))
			}
		}
		if !newFleet(3)[0].HasReserves() {
			t.Error("three workers have no reserve")
		}
	})
}

func TestAWorkerStandsInUntilItLosesTwiceInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(3)
		r := &fleet[slices.Index(delaysOf(fleet, 0), 10)]
		for i, race := range []struct{ waits, wins bool }{
			{waits: true}, {waits: true, wins: true}, {}, {wins: true}, {}, {}, {waits: true},
		} {
			if waits := r.Answer(0, limit) > 0; waits != race.waits {
				t.Errorf("race %d: it waits: %v", i, waits)
			}
			r.NoteClaim(race.wins)
			r.NoteClaim(false) // A claim that no notification has caused is no race.
		}
	})
}

func TestAWinOnDutyMakesNoStandIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(3)
		r := &fleet[slices.Index(delaysOf(fleet, shift), 10)]
		r.Answer(0, limit)
		r.NoteClaim(true)
		if r.Answer(shift, limit) == 0 {
			t.Error("it stays on duty")
		}
	})
}

func TestARestEndsWhenTheDutyBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := newFleet(9)
		earlyEnds := 0
		for range 200 {
			time.Sleep(7 * time.Millisecond)
			for i := range fleet {
				r := &fleet[i]
				rest, delay := r.Rest(shift, limit), r.Answer(shift, limit)
				if rest == delay {
					continue
				}
				earlyEnds++
				beginsDuty := r.Answer(shift+rest, limit) == 0 && r.Answer(shift+rest-1, limit) > 0
				if rest <= 0 || rest > delay || !beginsDuty {
					t.Fatalf("worker %d rests for %s, and would answer after %s", i, rest, delay)
				}
			}
		}
		if earlyEnds == 0 {
			t.Error("no rest has ended early")
		}
	})
}
