package outbox

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Some rows fail once and more than a batch of them fail for ever. Exactly the rows that follow
// no permanent failure of their key must get through, in order.
func TestHeldRowsStarveNoRowAndKeepKeyOrder(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 1))
		var table, want []int64
		keys, failures, stuck := map[int64]partitionKey{}, map[int64]int{}, map[partitionKey]bool{}
		for id := int64(1); id <= 5000; id++ {
			keys[id], failures[id] = partitionKey(random.IntN(2)*random.IntN(500)), random.IntN(3)-1
			table = append(table, id)
			if failures[id] < 0 || stuck[keys[id]] {
				want, stuck[keys[id]] = append(want, id), keys[id] != noKey
			}
		}
		var held heldRows
		last, now := map[partitionKey]int64{}, time.Now().Add(time.Hour)
		for range 60 {
			now = now.Add(maxBackoff)
			held.plan(table[:min(held.listSize(), len(table))], now)
			var batch []*row
			done := map[int64]bool{}
			for _, id := range held.queue {
				r := &row{id: id, key: keys[id]}
				if len(held.withoutBlocked([]*row{r})) == 0 {
					continue
				}
				batch = append(batch, r)
				if failures[id] != 0 {
					failures[id]--
					r.failed = errors.New("refused")
					held.hold(id, heldRow{key: r.key, failed: true})
					continue
				}
				if r.key != noKey && last[r.key] > id {
					t.Fatalf("seed %d: row %d follows %d", seed, id, last[r.key])
				}
				r.done, done[id], last[r.key] = true, true, id
			}
			held.record(batch)
			table = slices.DeleteFunc(table, func(id int64) bool { return done[id] })
		}
		if !slices.Equal(table, want) {
			t.Errorf("seed %d: %d rows are left, want %d", seed, len(table), len(want))
		}
	}
}

func TestRowBehindAFailedOneIsNotReadAgain(t *testing.T) {
	var held heldRows
	held.record([]*row{{id: 1, key: 7, failed: errRefused}})
	held.withoutBlocked([]*row{{id: 2, key: 7}})
	held.plan([]int64{1, 2, 3}, time.Time{}) // before the retry is due
	if !slices.Equal(held.queue, []int64{3}) {
		t.Errorf("the queue is %v", held.queue)
	}
}

func TestSuccessfulRetryEndsTheBackoff(t *testing.T) {
	failing := func() (held heldRows) {
		held.record([]*row{{id: 1, failed: errRefused}, {id: 2, failed: errRefused}})
		return held
	}
	held := failing()
	held.record([]*row{{id: 1, done: true}})
	if !held.isEmpty() {
		t.Errorf("rows are held although nothing has failed: %v", held.rows)
	}

	held = failing()
	held.record([]*row{{id: 1, done: true}, {id: 2, failed: errRefused}})
	held.plan([]int64{2}, time.Time{})
	if !slices.Equal(held.queue, []int64{2}) {
		t.Errorf("the other row is not retried at once: the queue is %v", held.queue)
	}
}
