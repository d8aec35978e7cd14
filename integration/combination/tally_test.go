package combination

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

// count is what one rule has done.
type count struct {
	checks, excused int
	// needed counts the excused checks that would have failed.
	needed int
	// jobs counts the checked jobs, and excusedJobs those that had an excuse at least once.
	jobs, excusedJobs int
}

// tally sums the counts of several scenarios, to show that the excuses leave each rule something to do. It
// is safe for concurrent use.
type tally struct {
	mu        sync.Mutex
	scenarios int
	byRule    map[string]count
	// needed counts, by rule and excuse, the checks that would have failed.
	needed map[string]int
}

func newTally() *tally { return &tally{byRule: map[string]count{}, needed: map[string]int{}} }

// add takes the checks of one scenario, by rule.
func (t *tally) add(checks map[string][]check) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scenarios++
	for rule, made := range checks {
		sum := t.byRule[rule]
		jobs, excusedJobs := map[any]bool{}, map[any]bool{}
		for _, c := range made {
			jobs[c.job] = true
			if c.excuse == "" {
				continue
			}
			sum.excused++
			excusedJobs[c.job] = true
			if c.violation != "" {
				sum.needed++
				t.needed[rule+": "+string(c.excuse)]++
			}
		}
		sum.checks += len(made)
		sum.jobs += len(jobs)
		sum.excusedJobs += len(excusedJobs)
		t.byRule[rule] = sum
	}
}

// weaknesses describes those of the rules that were never checked, or were excused for most jobs.
func (t *tally) weaknesses(names []string) (found []string) {
	for _, rule := range names {
		sum := t.byRule[rule]
		switch {
		case sum.checks == 0:
			found = append(found, fmt.Sprintf("the rule %s was never checked", rule))
		case 2*sum.excusedJobs > sum.jobs:
			found = append(found, fmt.Sprintf("the rule %s was excused for %d of %d jobs", rule, sum.excusedJobs, sum.jobs))
		}
	}
	return found
}

// judge is called when the scenarios have ended. It only logs the counts if some were not selected.
func (t *tally) judge(test *testing.T, scenarios int, names []string) {
	test.Log(t)
	if t.scenarios < scenarios {
		return
	}
	for _, weakness := range t.weaknesses(names) {
		test.Error(weakness)
	}
}

func (t *tally) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%d scenarios\nrule\tchecks\texcused\tneeded\tjobs\texcused\n", t.scenarios)
	percent := func(part, all int) float64 { return 100 * float64(part) / float64(max(all, 1)) }
	for _, rule := range slices.Sorted(maps.Keys(t.byRule)) {
		c := t.byRule[rule]
		fmt.Fprintf(table, "%s\t%d\t%.1f %%\t%d\t%d\t%.1f %%\n", rule, c.checks, percent(c.excused, c.checks), c.needed, c.jobs, percent(c.excusedJobs, c.jobs))
	}
	for _, use := range slices.Sorted(maps.Keys(t.needed)) {
		fmt.Fprintf(table, "%5d  %s\n", t.needed[use], use)
	}
	_ = table.Flush() // a Builder returns no error
	return text.String()
}

func TestARuleThatCannotFailIsAWeakness(t *testing.T) {
	counts := newTally()
	counts.add(map[string][]check{
		"half": {{job: 1, excuse: "crash"}, {job: 1, excuse: "crash"}, {job: 2}},
		"most": {{job: 1, excuse: "crash"}, {job: 1}, {job: 2}, {job: 2}},
	})
	counts.add(map[string][]check{"most": {{job: 1, excuse: "crash"}}})
	got := counts.weaknesses([]string{"half", "most", "idle"})
	want := []string{"the rule most was excused for 2 of 3 jobs", "the rule idle was never checked"}
	if !slices.Equal(got, want) {
		t.Errorf("the weaknesses are %q, want %q", got, want)
	}
}
