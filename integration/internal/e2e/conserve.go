package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
)

// Contents lists the ids of a queue's jobs by state.
type Contents struct {
	Ready, Delayed, Processing, Dead []string
}

// FirstRuns returns the jobs whose first run ended after that of a later job with the same key, and
// the number of runs that repeat an attempt.
func FirstRuns(t *testing.T, runs []Run, keyOf func(i int) string) (late []string, repeats int) {
	t.Helper()
	seen, last := map[string]bool{}, map[string]string{}
	for _, r := range runs {
		attempt := fmt.Sprint(r.ID, " ", r.Attempt)
		if seen[attempt] {
			repeats++
			continue
		}
		seen[attempt] = true
		if r.Attempt > 1 {
			continue
		}
		var i int
		if _, err := fmt.Sscanf(r.ID, "play-%d", &i); err != nil {
			t.Fatal(err)
		}
		if key := keyOf(i); r.ID < last[key] {
			late = append(late, r.ID)
		} else {
			last[key] = r.ID
		}
	}
	return late, repeats
}

// OnceEach removes duplicate ids unless the broker dead-letters atomically.
func OnceEach(b Broker, ids []string) []string {
	if b.DeadLettersAtomically() {
		return ids
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Waiting counts the jobs that are ready, delayed or in flight.
func (h Contents) Waiting() int { return len(h.Ready) + len(h.Delayed) + len(h.Processing) }

// IDOf is the jobId of an envelope or of a dead-letter record's job, or the whole
// text when there is none.
func IDOf(body string) string {
	var e struct {
		JobID string `json:"jobId"`
		Job   struct {
			JobID string `json:"jobId"`
		} `json:"job"`
	}
	if json.Unmarshal([]byte(body), &e) != nil || (e.JobID == "" && e.Job.JobID == "") {
		return body
	}
	return cmp.Or(e.JobID, e.Job.JobID)
}

// Conserve checks that no job was lost: every published id has SUCCESS or DISCARD in the ledger, or
// is at the broker. It returns the number of duplicate terminal runs. The broker is read before the
// ledger.
func Conserve(t *testing.T, published []string, h Contents, runs func() []Run) (duplicates int) {
	t.Helper()
	held := map[string]bool{}
	for _, place := range [][]string{h.Ready, h.Delayed, h.Processing, h.Dead} {
		for _, id := range place {
			held[id] = true
		}
	}
	all := runs()
	done := Results(all, "SUCCESS", "DISCARD")
	var missing []string
	for _, id := range published {
		if !held[id] && done[id] == 0 {
			missing = append(missing, id)
		}
	}
	if len(missing) > 0 {
		t.Errorf("%d of %d jobs are nowhere, for example %s", len(missing), len(published), missing[0])
		for _, r := range all {
			if r.ID == missing[0] {
				t.Errorf("that job ran as attempt %d of process %d with result %s", r.Attempt, r.PID, r.Result)
			}
		}
	}
	for _, n := range Results(all, "SUCCESS", "DISCARD", "FAIL") {
		duplicates += n - 1
	}
	return duplicates
}

// SameIDs fails the test unless both hold the same ids, each once.
func SameIDs(t *testing.T, what string, got, want []string) {
	t.Helper()
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	if slices.Equal(got, want) {
		return
	}
	extra, missing := map[string]int{}, map[string]int{}
	for _, id := range got {
		extra[id]++
	}
	for _, id := range want {
		if extra[id] > 0 {
			extra[id]--
		} else {
			missing[id]++
		}
	}
	maps.DeleteFunc(extra, func(_ string, n int) bool { return n == 0 })
	t.Errorf("%s: %d ids, want %d; too many: %v; missing: %v", what, len(got), len(want), extra, missing)
}
