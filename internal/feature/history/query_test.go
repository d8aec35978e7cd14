package history

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestTypeRowsAreLimitedAndKeepTheTotal(t *testing.T) {
	t.Parallel()
	types := map[string]*tally{OtherType: {completed: 1000}}
	for i := range 2 * maxTypeRows {
		types[strconv.Itoa(i)] = &tally{completed: float64(1 + i/maxTypeRows)}
	}
	rows := newWindow(resolutions[1], time.Now()).typeRows("p", types)
	if last := rows[len(rows)-1]; len(rows) != maxTypeRows+1 || last.Type != OtherType || last.Completed != 1000+maxTypeRows {
		t.Errorf("%d rows, the last is %+v", len(rows), last)
	}
}

// BenchmarkFullDay uses a day of one process with the most types, whose times vary widely.
func BenchmarkFullDay(b *testing.B) {
	client := testredis.Start(b).Client()
	store, day := state.New(redisstate.New(client, "bench", false), discard), resolutions[2]
	c, random := newCounter(), rand.New(rand.NewPCG(1, 2))
	for i := range 200 * maxTypes {
		e := finished(strconv.Itoa(i%maxTypes), core.OutcomeSuccess)
		e.Cost, e.Wait = time.Duration(1e8*random.ExpFloat64()), time.Duration(1e9*random.ExpFloat64())
		c.listen(e)
	}
	types := c.take()
	var pending buffer
	flush := func(b *testing.B, age time.Duration) {
		pending.push(time.Now().Add(-age), types)
		for w, ok := pending.next(); ok; w, ok = pending.next() {
			if err := storeOn(store).add(b.Context(), "p", "writer", w); err != nil {
				b.Fatal(err)
			}
			pending.confirm()
		}
	}
	for age := day.span; age > 0; age -= day.step {
		flush(b, time.Duration(age)*time.Second)
	}
	for name, q := range map[string]Query{"series": {}, "by type": {ByType: true}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := read(b.Context(), storeOn(store), day, []string{"p"}, q); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("flush of 10,000 jobs", func(b *testing.B) {
		for b.Loop() {
			flush(b, 0)
		}
		used, _ := strconv.ParseFloat(client.InfoMap(b.Context(), "memory").Item("Memory", "used_memory"), 64)
		b.ReportMetric(used/(1<<20), "redis-MiB")
	})
}
