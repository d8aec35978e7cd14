package main

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestMutantsWithoutAVerdictRunAgainAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		try := func(e edit, alone bool) (outcome, error) {
			others := running.Add(1) - 1
			defer running.Add(-1)
			if alone && others > 0 {
				t.Errorf("%s runs beside %d others", e.bug, others)
			}
			time.Sleep(time.Second)
			switch {
			case e.bug == "plain":
				time.Sleep(time.Minute)
				return outcome{ending: failed}, nil
			case !alone || e.bug == "unclear":
				return outcome{}, errNoVerdict
			case e.bug == "harmless":
				return outcome{}, errSurvived
			}
			return outcome{ending: timedOut}, nil
		}
		var edits []edit
		for _, bug := range []string{"endless", "harmless", "unclear", "plain"} {
			edits = append(edits, edit{mutant: mutant{bug: bug}})
		}
		var out strings.Builder
		s := &schedule{try: try, parallel: 3, out: &out}
		err := s.run(edits)
		if err == nil || !strings.HasPrefix(err.Error(), "2 of 4 ") {
			t.Errorf("got %v, want two mutants that are not caught", err)
		}
		for _, want := range []string{"hangs    0.0s  endless", "NOT CAUGHT     harmless", "NOT CAUGHT     unclear", "caught   0.0s  plain"} {
			if strings.Count(out.String(), want) != 1 {
				t.Errorf("want %q once in:\n%s", want, &out)
			}
		}
	})
}
