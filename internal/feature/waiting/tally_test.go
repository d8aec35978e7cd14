package waiting

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/state/writer"
)

func TestTallyCountsFurtherKeysWithoutTheirNames(t *testing.T) {
	const surplus = 7
	now, all := time.Now(), tally{}
	for i := range maxKeys + surplus {
		all.add(snapshot.Waiter{Reason: "limit", Label: strconv.Itoa(i), Due: now}, now)
	}
	all.add(snapshot.Waiter{Reason: "limit", Label: "0", Due: now}, now)
	if len(all) != maxKeys+1 {
		t.Fatalf("the tally has %d groups, want %d", len(all), maxKeys+1)
	}
	unnamed, known := all[groupID{reason: "limit"}].total, all[groupID{"limit", "0"}].total
	if unnamed != surplus || known != 2 {
		t.Errorf("%d jobs have no key and %d the first one, want %d and 2", unnamed, known, surplus)
	}
}

func TestReporterTellsJobsInAWorkerFromPostponedOnes(t *testing.T) {
	now := time.Now()
	waiter := snapshot.Waiter{Reason: "limit", Label: "a", Due: now}
	r := &reporter{tally: tally{}, stream: writer.New().Stream(writer.Policy{}, func(context.Context) error { return nil })}
	r.listen(&core.Event{Kind: eventkind.Waiters, Time: now, Waiters: []snapshot.Waiter{waiter, waiter}})
	if len(r.tally.report(r.waiters, now).Groups) == 0 {
		t.Fatal("the reports may end although jobs wait")
	}
	r.listen(&core.Event{Kind: eventkind.Finished, Time: now, Delay: time.Hour, Waiters: []snapshot.Waiter{waiter}})
	got := merge([]report{r.tally.report(r.waiters, now)}, 1)
	if got.Jobs != 3 || postponedJobs(got) != 1 {
		t.Errorf("got %+v, want 3 jobs, of which 1 is postponed", got)
	}
}

func TestReasonWhoseJobsAreGoneIsNotListed(t *testing.T) {
	now, all := time.Now(), tally{}
	all.add(snapshot.Waiter{Reason: "limit", Due: now}, now.Add(time.Hour))
	got := merge([]report{all.report(nil, now)}, 0)
	if len(got.Reasons) != 0 {
		t.Errorf("the reasons are %+v", got.Reasons)
	}
}
