package writeerr

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFailureIsReportedFromTenSecondsUntilASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Journal
		changes := 0
		j.OnChange(func() { changes++ })
		for _, step := range []struct {
			name            string
			after           time.Duration
			err             error
			series, changes int
		}{
			{"a first failure", 0, io.EOF, 0, 0},
			{"an early success", time.Second, nil, 0, 0},
			{"a new failure", time.Second, io.EOF, 0, 0},
			{"a lasting failure", minDuration, io.EOF, 1, 1},
			{"a late success", time.Second, nil, 0, 2},
		} {
			time.Sleep(step.after)
			j.Note(Publish, "mail", step.err)
			if len(j.Current()) != step.series || changes != step.changes {
				t.Errorf("after %s, the journal has %v and %d changes", step.name, j.Current(), changes)
			}
		}
	})
}

func TestAJournalIsBounded(t *testing.T) {
	var j Journal
	for i := range 2 * maxSeries {
		j.Note(Publish, fmt.Sprint("process", i), Mark(DiskFull, io.EOF))
	}
	if got := len(j.Current()); got != maxSeries {
		t.Errorf("it has %d series", got)
	}
}

func TestAWatchedStoreReportsOnlyRefusedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Journal
		var store Reporter
		Report(&store, Store, Mark(Full, io.EOF)) // Nobody watches it yet.
		j.Watch(&store, "state")
		for range 2 {
			Report(&store, Store, io.EOF)
			Report(&store, Store, Mark(Full, io.EOF))
			time.Sleep(minDuration)
		}
		got := j.Current()
		if len(got) != 1 || got[0].Cause != Full || got[0].Subject != "state" || got[0].Count != 2 {
			t.Errorf("the journal has %+v", got)
		}
	})
}
