package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerAsTheScriptsDo(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, time.Second, time.Second, claimInterval, 23 * time.Second, 4 * time.Minute, 7 * time.Hour}
	teststate.Compare(t, 80, pauses, func(t *testing.T, opened *state.Store) teststate.Step {
		ctx, store := t.Context(), storeOn(opened)
		var sequence int64
		return func(r *rand.Rand) (string, any, error) {
			process, res := teststate.Pick(r, "p", "p", "}q{"), teststate.Pick(r, resolutions...)
			now := time.Now().Unix() / res.step
			switch r.IntN(10) {
			case 0, 1, 2:
				sequence += teststate.Pick[int64](r, 1, 1, 1, 0, -1)
				w := randomWrite(r, sequence)
				return fmt.Sprint("add ", w), nil, store.add(ctx, process, teststate.Pick(r, "a", "b"), w)
			case 3:
				claimed, err := store.claimSamples(ctx, []string{process, "p", "r"}[:r.IntN(4)])
				return "claim", claimed, err
			case 4:
				count := func() *int64 { return teststate.Pick(r, nil, new(r.Int64N(5))) }
				return "sample", nil, store.addSamples(ctx, map[string]Backlog{process: {Ready: count(), Running: count(), Delayed: count(), DeadLetters: count()}})
			case 5:
				value := seeded{step: res.step, index: now, series: teststate.Pick(r, totalField, backlogField, "type:1"), encoded: "0:4,3:1,"}
				value.lifetime = time.Until(res.periodAt(process, time.Now()).expiresAt)
				return "seed", nil, store.seed(ctx, process, []seeded{value})
			case 6:
				totals, err := store.totals(ctx, []string{process, "r", "unknown"}, res.step, now-2, now-r.Int64N(2))
				return "totals", encodeAll(totals), err
			}
			series := teststate.Pick(r, "", "", totalField, "type:1")
			found, err := scanSorted(ctx, store, process, res.step, now-r.Int64N(res.span/res.step), now-r.Int64N(2), series)
			return "scan " + res.name + " " + series, found, err
		}
	})
}

func randomWrite(r *rand.Rand, sequence int64) write {
	w := write{sequence: sequence, at: time.Now().Add(-teststate.Pick(r, 0, 0, 3*time.Second, 10*time.Minute, 2*time.Hour))}
	var total tally
	for range 1 + r.IntN(40) {
		jobs := SampleJobs{Completed: float64(r.IntN(3)), Discarded: float64(r.IntN(2)), Dead: float64(r.IntN(2)), Retried: 1, Wait: time.Second, Run: time.Millisecond}
		total.add(jobs.tally())
		w.types = append(w.types, teststate.Pick(r, strconv.Itoa(r.IntN(4*maxTypes)), strconv.Itoa(r.IntN(maxTypes)), OtherType), jobs.tally().encode())
	}
	w.total = total.encode()
	return w
}

func encodeAll(tallies []*tally) []string {
	texts := make([]string, len(tallies))
	for i, t := range tallies {
		texts[i] = "nil"
		if t != nil {
			texts[i] = t.encode()
		}
	}
	return texts
}

// scanSorted returns the values of a scan in a form that does not depend on the store.
func scanSorted(ctx context.Context, s store, process string, step, first, last int64, series string) (found []string, err error) {
	err = s.scan(ctx, process, step, first, last, series, func(index int64, series, encoded string) {
		var sum tally
		var backlog Backlog
		switch series {
		case "types": // the scripts' own counter
		case backlogField:
			backlog.addEncoded(encoded)
			found = append(found, fmt.Sprint(index, series, backlog.encode()))
		default:
			sum.addEncoded(encoded)
			found = append(found, fmt.Sprint(index, series, sum.encode()))
		}
	})
	slices.Sort(found)
	return found, err
}

func oneJob(sequence int64, jobType string) write {
	return write{sequence: sequence, at: time.Now(), total: "0:1,", types: []string{jobType, "0:1,"}}
}

func TestConcurrentHostsLoseNoCountsAndShareOneClaim(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		const writers, writes, oddType = 4, 10, "odd \x00\xff"
		var hosts sync.WaitGroup
		var claims atomic.Int64
		start := time.Now()
		for writer := range writers {
			hosts.Go(func() {
				claimed, err := storeOn(store).claimSamples(t.Context(), []string{"p"})
				if err == nil && claimed[0] {
					claims.Add(1)
				}
				for i := int64(0); i < writes && err == nil; i++ {
					err = storeOn(store).add(t.Context(), "p", strconv.Itoa(writer), oneJob(i, oddType))
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		hosts.Wait()
		got := readRange(t, store, 1, Query{ByType: true}, "p")
		if got.Total.Completed != writers*writes || len(got.Types) != 1 || got.Types[0].Type != oddType || got.Types[0].Completed != writers*writes {
			t.Errorf("the total is %d, and by type %+v", got.Total.Completed, got.Types)
		}
		if n := claims.Load(); n < 1 || n > 1+int64(time.Since(start)/claimInterval) {
			t.Errorf("%d hosts got the claim", n)
		}
	})
}

func TestAKnownWriterNeedsOneStatement(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		if !store.HasSQL() {
			return
		}
		s := tables{store}
		testenv.Must(t, s.add(t.Context(), "p", "known", oneJob(1, "a")))
		for _, c := range []struct {
			writer, jobType string
			sequence        int64
			want            bool
		}{{"known", "a", 2, true}, {"known", "b", 3, true}, {"known", "b", 3, false}, {"new", "a", 4, false}} {
			added, err := s.addAtOnce(t.Context(), "p", c.writer, oneJob(c.sequence, c.jobType))
			if err != nil || added != c.want {
				t.Errorf("%+v: got %v and %v", c, added, err)
			}
		}
		got := readRange(t, store, 1, Query{ByType: true}, "p")
		if got.Total.Completed != 3 || len(got.Types) != 2 {
			t.Errorf("the total is %d, and by type %+v", got.Total.Completed, got.Types)
		}
	})
}

func TestWriterWithTheOldestWriteIsForgottenAtTheLimit(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, _ *sim.Store, store *state.Store) {
		add := func(writer int, at time.Time) {
			w := write{sequence: int64(writer), at: at, total: "0:1,"}
			err := storeOn(store).add(t.Context(), "p", strconv.Itoa(writer), w)
			if err != nil {
				t.Fatal(err)
			}
		}
		for writer := range maxWriters + 1 {
			add(writer, time.Now().Add(-30*24*time.Hour))
		}
		for _, repeat := range []struct{ writer, want int }{{writer: 1, want: 0}, {writer: 0, want: 1}} {
			add(repeat.writer, time.Now())
			if n := readRange(t, store, 1, Query{}, "p").Total.Completed; n != int64(repeat.want) {
				t.Errorf("after the repeat of writer %d there are %d jobs", repeat.writer, n)
			}
		}
	})
}

func TestReadByTypeCoversEveryPage(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, _ *sim.Store, store *state.Store) {
		const types, minutes = 19, 59
		for minute := range int64(minutes) {
			w := write{sequence: minute, at: time.Now().Add(time.Duration(-minute) * time.Minute)}
			for i := range types {
				w.types = append(w.types, strconv.Itoa(i), "0:1,")
			}
			err := storeOn(store).add(t.Context(), "p", "writer", w)
			if err != nil {
				t.Fatal(err)
			}
		}
		rows := readRange(t, store, 1, Query{ByType: true}, "p").Types
		if len(rows) != types || rows[0].Completed != minutes || rows[types-1].Completed != minutes {
			t.Errorf("got %+v", rows)
		}
	})
}
