package ratelimit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, 300 * time.Millisecond, 2 * time.Second, 20 * time.Minute}
	paces := map[string]pace{
		"slow": {interval: 2 * time.Minute}, "burst": {interval: time.Second / 3, tolerance: time.Second},
		"fast": {interval: 1500}, "window": {interval: time.Minute, perWindow: 7},
	}
	teststate.Compare(t, 300, pauses, func(t *testing.T, shared *state.Store) teststate.Step {
		receipts := map[string]string{}
		return func(r *rand.Rand) (string, any, error) {
			key := teststate.Pick(r, "slow", "burst", "fast", "window")
			q := &request{
				op: teststate.Pick(r, opTake, opTake, opRefund, opPropose, opPropose, opReset), key: key, pace: paces[key],
				receipt: teststate.Pick(r, receipts[key], receipts[key], "1.00"), jobs: make([]int, 1+r.IntN(teststate.Pick(r, 2, 9))),
			}
			if q.op == opTake && r.IntN(4) > 0 {
				ranks := make([]byte, len(q.jobs))
				for i := range ranks {
					ranks[i] = teststate.Pick[byte](r, '1', '2', '3', '4', '4', '5', '5', '5', '5', '5')
				}
				slices.Sort(ranks)
				q.ranks = string(ranks)
			}
			call := fmt.Sprintf("%+v", *q)
			err := storeOn(shared).apply(t.Context(), []*request{q})
			receipts[key] = q.receipt
			return call, *q, err
		}
	})
}
