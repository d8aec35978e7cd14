package review

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

func TestDeadRowsSlowOnlyTheSearchThatPassesThem(t *testing.T) {
	var search Search
	selections := []brokerops.Selection{{Binding: core.Binding{Queue: "q"}, Held: true}, {Binding: core.Binding{Queue: "q"}}}
	if !search.want(selections) {
		t.Fatal("the first call needs no search")
	}
	search.Next().Finish(errors.New("down"))
	for range 2 {
		round := search.Next()
		round.parts[1].clock = scan.ServerTime{Began: time.Unix(0, 0), Ended: time.Unix(1, 0)}
		round.Finish(nil)
	}
	round := search.Next()
	if len(round.parts) != 1 || !round.parts[0].held {
		t.Fatalf("the next round has %+v, want only the held jobs", round.parts)
	}
	round.parts[0].found = []string{"q"}
	round.Finish(nil)
	if got := search.take(selections); len(got) != 1 || got[0] != 0 || !search.want(selections) {
		t.Errorf("found %v, want the held jobs and then a new search", got)
	}
}

func TestAwaitEndsWithAFindOrWithTheValidityOfTheSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 100 * time.Millisecond
		var search Search
		selections := []brokerops.Selection{{Binding: core.Binding{Queue: "q"}, Held: true}}
		wantAwait := func(when string, want time.Duration) {
			began := time.Now()
			search.Await(t.Context(), pause)
			if time.Since(began) != want {
				t.Errorf("%s, it takes %s, want %s", when, time.Since(began), want)
			}
		}
		find := func() {
			round := search.Next()
			round.parts[0].found = []string{"q"}
			round.Finish(nil)
		}
		search.ExpectSearchWithin(time.Second)
		search.want(selections)
		search.Next().Finish(nil)
		wantAwait("without jobs", time.Second+2*validityMargin)
		search.Next().Finish(nil)
		time.AfterFunc(time.Millisecond, find)
		wantAwait("with a poll that finds a job", time.Millisecond)
		search.take(selections)
		find()
		search.take(selections)
		wantAwait("while another host reviews the job", pause)
	})
}
