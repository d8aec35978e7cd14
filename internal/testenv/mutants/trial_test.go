package main

import (
	"errors"
	"testing"
	"time"
)

// replay returns a test that has the given outcomes in turn, unless its time limit ends it first.
func replay(outcomes ...outcome) func(time.Duration) outcome {
	return func(limit time.Duration) outcome {
		next := outcomes[0]
		outcomes = outcomes[1:]
		if next.took > limit {
			return outcome{ending: timedOut, took: limit}
		}
		return next
	}
}

func TestLateFailureCountsOnlyAloneAndBetweenQuickPasses(t *testing.T) {
	t.Parallel()
	pass := outcome{ending: passed, took: time.Second}
	slowPass := outcome{ending: passed, took: 12 * time.Second}
	failure := outcome{ending: failed, took: time.Second}
	lateFailure := outcome{ending: failed, took: 10 * time.Second}
	hang := outcome{took: time.Hour}
	for name, c := range map[string]struct {
		mutated, after outcome
		alone          bool
		says           string
		want           ending
		wantErr        error
	}{
		"a prompt failure":                 {mutated: failure, want: failed},
		"a slow pass":                      {mutated: slowPass, wantErr: errSurvived},
		"a hang beside others":             {mutated: hang, after: pass, wantErr: errNoVerdict},
		"a hang alone":                     {mutated: hang, after: pass, alone: true, want: timedOut},
		"a hang on a busy machine":         {mutated: hang, after: slowPass, alone: true, wantErr: errNoVerdict},
		"a late failure with the text":     {mutated: outcome{ending: failed, took: 10 * time.Second, output: "out of order"}, says: "order", want: failed},
		"a hang without the text":          {mutated: hang, after: pass, alone: true, says: "order", wantErr: errOtherFailure},
		"a late failure beside others":     {mutated: lateFailure, after: pass, wantErr: errNoVerdict},
		"a late failure alone":             {mutated: lateFailure, after: pass, alone: true, want: failed},
		"a late failure on a busy machine": {mutated: lateFailure, after: failure, alone: true, wantErr: errNoVerdict},
		"a killed binary":                  {mutated: outcome{ending: aborted}, after: pass, alone: true, wantErr: errNoVerdict},
	} {
		got, err := trial{clean: replay(pass, c.after), mutated: replay(c.mutated), alone: c.alone, says: c.says}.judge()
		if got.ending != c.want || !errors.Is(err, c.wantErr) {
			t.Errorf("%s: got %q and %v, want %q and %v", name, got.ending, err, c.want, c.wantErr)
		}
	}
}
