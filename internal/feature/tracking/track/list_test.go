package track

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestSearchByIDAppliesTheOtherFilters(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("order"))
		for _, q := range []tracking.Query{{State: tracking.StateDead}, {Type: "other"}, {Process: "other"}, {Priority: new(core.PriorityHigh)}} {
			q.Text = "order"
			ids, _ := r.ids(q)
			equal(t, "ids", ids, nil)
		}
		ids, _ := r.ids(tracking.Query{Text: "order", State: "INACTIVE"})
		equal(t, "ids", ids, []string{"order"})
	})
}

func TestPlainListingReadsNothingByID(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Read", "Load")
		page, err := r.List(r.ctx, tracking.Query{})
		testenv.Must(t, err)
		equal(t, "jobs", page.Jobs, []tracking.Job{})
	})
}

func TestPageEndsAtItsByteLimit(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		for _, id := range []string{"a", "b", "c"} {
			r.enqueue("p", newJob(id, "t", `["`+strings.Repeat("x", 10_000)+`"]`))
		}
		ids, next := r.ids(tracking.Query{MaxBytes: 15_000})
		equal(t, "first page", ids, []string{"c", "b"})
		ids, _ = r.ids(tracking.Query{Cursor: next})
		equal(t, "second page", ids, []string{"a"})
	})
}

func TestSelectEndsABatchAtItsByteLimitAndPassesNoEmptyOne(t *testing.T) {
	withRig(t, tracking.Options{MaxValueSize: 2 * selectBatchBytes}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("small"))
		r.enqueue("p", newJob("large", "t", `["`+strings.Repeat("x", selectBatchBytes)+`"]`))
		var sizes []int
		testenv.Must(t, r.Select(r.ctx, tracking.Selection{All: true}, tracking.States(), func(refs []Ref) error {
			sizes = append(sizes, len(refs))
			return nil
		}, nil))
		equal(t, "batches", sizes, []int{2})
	})
}

func TestSelectFindsNothingInAnEmptyStoreOrState(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		refs, _ := r.selected(tracking.Selection{All: true})
		equal(t, "in an empty store", refs, nil)
		r.Published(r.ctx, "p", core.Outgoing{Job: newJob("j", "t", `["needle"]`)})
		refs, _ = r.selected(tracking.Selection{Text: "needle"})
		equal(t, "buffered job by its payload", len(refs), 1)
		refs, _ = r.selected(tracking.Selection{State: tracking.StateDead})
		equal(t, "in an empty state", refs, nil)
	})
}

func TestRecordThatExpiresDuringAReadIsNotFound(t *testing.T) {
	withRig(t, tracking.Options{Retention: time.Second}, func(t *testing.T, r *rig) {
		r.delayLoads(5 * time.Second)
		r.ran("p", r.newPublish("read"), core.OutcomeSuccess)
		r.wantGone("read")
		r.ran("p", r.newPublish("selected"), core.OutcomeSuccess)
		refs, skipped := r.selected(tracking.Selection{IDs: []string{"selected"}})
		equal(t, "selected and skipped", []int{len(refs), skipped}, []int{0, 1})
	})
}

func TestReadsReportEachFailedStoreCall(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j"))
		ignore := func([]Ref) error { return nil }
		for name, read := range map[string]func() error{
			"Get":      func() error { return errorOf(r.Get(r.ctx, "j")) },
			"GetBySeq": func() error { return errorOf(r.GetBySeq(r.ctx, 1)) },
			"List":     func() error { return errorOf(r.List(r.ctx, tracking.Query{Text: "j"})) },
			"Select":   func() error { return r.Select(r.ctx, tracking.Selection{All: true}, tracking.States(), ignore, nil) },
			"Select by id": func() error {
				return r.Select(r.ctx, tracking.Selection{IDs: []string{"j"}}, tracking.States(), ignore, nil)
			},
		} {
			for failing, calls := 1, 1; calls >= failing-1; failing++ {
				calls = 0
				r.backend.before(func(string) error {
					calls++
					if calls == failing {
						return errDown
					}
					return nil
				})
				err := read()
				equal(t, name+" fails with call "+strconv.Itoa(failing), errors.Is(err, errDown), calls >= failing)
			}
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }

func TestFiltersCopyNoPayload(t *testing.T) {
	job := &tracking.Job{ID: "j", Payload: []byte(`{"a":[1,2,3]}`)}
	equal(t, "allocations of a filter", testing.AllocsPerRun(100, func() { matchesQuery(new(tracking.Query), job) }), 0)
}

func TestSearchSelectsNoJobByItsBookkeeping(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		now := time.Now()
		for range 10 {
			r.enqueue("p", r.newPublish(jobid.New(), "dueAt", now.UnixMilli(), "tenantId", "acme"))
		}
		for _, text := range []string{strconv.FormatInt(now.Unix(), 10)[:4], now.UTC().Format("20060102"), "job", "Rev", "tenant", "{", `":`} {
			refs, _ := r.selected(tracking.Selection{Text: text})
			equal(t, "jobs selected by "+text, len(refs), 0)
		}
		refs, _ := r.selected(tracking.Selection{Text: "acme"})
		equal(t, "jobs selected by a value", len(refs), 10)
	})
}

func testListByTypePattern(t *testing.T, f *fixture) {
	for id, jobType := range map[string]string{"plain": "a.b", "star": "a.*", "signs": `a_%\.b`, "nul": "a.\x00.b", "other": "b.a"} {
		f.enqueue("p", newJob(id, jobType, `{}`))
	}
	for query, want := range map[tracking.Query][]string{
		{TypePattern: "a.*"}:               {"nul", "plain", "star"},
		{TypePattern: "*.b", Process: "p"}: {"nul", "plain", "signs"},
		{TypePattern: `a_%\*`}:             {"signs"},
		{TypePattern: "a.\x00*"}:           {"nul"},
		{Type: "a.*"}:                      {"star"},
	} {
		ids, _ := f.ids(query)
		slices.Sort(ids)
		equal(t, query.TypePattern, ids, want)
	}
}

func testListByTimeOfTheLatestChange(t *testing.T, f *fixture) {
	f.enqueue("p", f.newPublish("a"))
	changed := f.get("a").UpdatedAt
	later := changed.Add(time.Nanosecond)
	for query, want := range map[tracking.Query][]string{{Since: changed}: {"a"}, {Since: later}: nil, {Until: changed}: nil, {Until: later}: {"a"}} {
		ids, _ := f.ids(query)
		equal(t, "ids", ids, want)
	}
}
