package ratelimit

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestBucketGrantsRefundsAndSpreads(t *testing.T) {
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		l := newLimiter(storeOn(store), "p", config.RateLimit{Limit: 12, Per: time.Hour, Burst: 3})
		step := func(op string, jobs int, receipt string, granted int, intervals time.Duration) string {
			t.Helper()
			r := &request{op: op, key: "k", pace: l.standard.pace, receipt: receipt, jobs: make([]int, jobs)}
			if err := l.store.apply(t.Context(), []*request{r}); err != nil || r.granted != granted || r.wait.Round(l.standard.interval) != intervals*l.standard.interval {
				t.Fatalf("%s: granted %d, wait %s, error %v", op, r.granted, r.wait, err)
			}
			return r.receipt
		}
		outdated := step(opTake, 1, "", 1, 0)
		latest := step(opTake, 5, "", 2, 1)
		step(opRefund, 1, outdated, 0, 1)
		step(opRefund, 1, latest, 0, 0)
		step(opTake, 5, "", 1, 1)
		step(opPropose, 2, "", 2, 1)
		step(opPropose, 9, "", 1, 3)
		step(opPropose, 1, "", 0, 4) // the horizon
		step(opTake, 1, "", 0, 1)
		step(opReset, 0, "", 0, 1)
		step(opPropose, 1, "", 1, 1)
	})
}

func TestReturnTimesEndAtTheHorizon(t *testing.T) {
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		l := &limiter{store: storeOn(store), standard: setting{pace: pace{interval: 2 * time.Minute}}}
		propose := func() *request {
			return &request{op: opPropose, key: "k", pace: l.standard.pace, jobs: make([]int, 100)}
		}
		first, second := propose(), propose()
		if err := l.store.apply(t.Context(), []*request{{op: opTake, key: "k", pace: l.standard.pace, jobs: []int{0}}, first, second}); err != nil {
			t.Fatal(err)
		}
		if gap := (second.wait - first.wait).Round(time.Minute); first.granted != 7 || second.granted != 0 || gap != 14*time.Minute {
			t.Errorf("granted %d and %d return times, %s apart; want 7 and 0, 14m apart", first.granted, second.granted, gap)
		}
	})
}

func TestFixedWindowGrantsItsLimitAtOnceAndNoMore(t *testing.T) {
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		l := newLimiter(storeOn(store), "p", config.RateLimit{Limit: 100, Per: time.Hour, FixedWindow: true})
		step := func(op string, jobs int, receipt string, granted int, wait time.Duration) string {
			t.Helper()
			r := &request{op: op, key: "k", pace: l.standard.pace, receipt: receipt, jobs: make([]int, jobs)}
			err := l.store.apply(t.Context(), []*request{r})
			if err != nil || r.granted != granted || r.wait.Round(time.Minute) != wait {
				t.Fatalf("%s: granted %d, wait %s, error %v", op, r.granted, r.wait, err)
			}
			return r.receipt
		}
		receipt := step(opTake, 10, "", 10, 0)
		step(opTake, 95, "", 90, time.Hour)
		step(opRefund, 1, "1.00", 0, time.Hour)
		step(opRefund, 2, receipt, 0, 0)
		step(opTake, 5, "", 2, time.Hour)
	})
}

func TestATokenIsKeptForTheMostUrgentJobThatWasRefused(t *testing.T) {
	for name, limit := range map[string]config.RateLimit{
		"even pace": {Limit: 1, Per: time.Hour}, "fixed window": {Limit: 1, Per: time.Hour, FixedWindow: true},
	} {
		t.Run(name, func(t *testing.T) {
			teststate.Each(t, func(t *testing.T, store *state.Store) {
				l := newLimiter(storeOn(store), "p", limit)
				step := func(op, ranks, receipt string, granted int) string {
					t.Helper()
					r := &request{op: op, key: "k", pace: l.standard.pace, receipt: receipt, ranks: ranks, jobs: make([]int, max(len(ranks), 1))}
					err := l.store.apply(t.Context(), []*request{r})
					if err != nil || r.granted != granted {
						t.Fatalf("%s %s: granted %d, error %v", op, ranks, r.granted, err)
					}
					return r.receipt
				}
				receipt := step(opTake, "5", "", 1)
				step(opTake, "15", "", 0)
				step(opTake, "3", "", 0)
				step(opRefund, "", receipt, 0)
				step(opTake, "5", "", 0)
				step(opTake, "3", "", 0)
				step(opRefund, "", step(opTake, "15", "", 1), 0)
				step(opTake, "5", "", 0)
				step(opRefund, "", step(opTake, "3", "", 1), 0)
				step(opTake, "5", "", 1)
			})
		})
	}
}
