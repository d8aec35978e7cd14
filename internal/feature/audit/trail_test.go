package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

var operator = Caller{Via: ViaREST, Token: "oncall", Address: "192.0.2.1"}

// rig is a trail on a store in memory that can fail or hang.
type rig struct {
	*Trail
	t      *testing.T
	memory store

	mu     sync.Mutex
	output bytes.Buffer
	fault  func(context.Context) error
}

func withRig(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, memory: storeOn(state.NewMemory())}
		r.Trail = newTrail(slog.New(slog.NewTextHandler(r, nil)), func() (store, bool, error) { return r, true, nil })
		defer r.Close(t.Context())
		test(t, r)
	})
}

func (r *rig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.Write(line)
}

func (r *rig) logged(text string) int {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Count(r.output.String(), text)
}

func (r *rig) setFault(fault func(context.Context) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = fault
}

func (r *rig) failure(ctx context.Context) error {
	r.mu.Lock()
	fault := r.fault
	r.mu.Unlock()
	if fault == nil {
		return nil
	}
	return fault(ctx)
}

func (r *rig) write(ctx context.Context, to list, entries []Entry) error {
	if err := r.failure(ctx); err != nil {
		return err
	}
	return r.memory.write(ctx, to, entries)
}

func (r *rig) read(ctx context.Context, from []list) ([]Entry, error) {
	if err := r.failure(ctx); err != nil {
		return nil, err
	}
	return r.memory.read(ctx, from)
}

func (r *rig) list(q Query) Page {
	r.t.Helper()
	synctest.Wait()
	page, err := r.List(r.t.Context(), q)
	if err != nil {
		r.t.Fatal(err)
	}
	return page
}

func (r *rig) stored(from list) int {
	r.t.Helper()
	synctest.Wait()
	entries, err := r.memory.read(r.t.Context(), []list{from})
	if err != nil {
		r.t.Fatal(err)
	}
	return len(entries)
}

// change records a change, and moves the clock so that the next one is newer.
func (r *rig) change(action string) {
	r.Begin(KindChange, operator, action).End(nil, false)
	<-time.After(time.Millisecond)
}

func TestOutcomeAndCount(t *testing.T) {
	broken := errors.New("broken")
	for want, act := range map[string]func(*Change){
		"ok 1 ":                func(c *Change) { c.End(nil, false) },
		"ok 0 ":                func(c *Change) { c.Count(0) },
		"ok 2 ":                func(c *Change) { c.Count(2); c.End(nil, true) },
		"ok 3 ":                func(c *Change) { c.Count(3); c.Discard() },
		"failed 0 broken":      func(c *Change) { c.End(broken, false) },
		"failed 4 ":            func(c *Change) { c.Report(4, 0, 1, nil) },
		"failed 5 broken":      func(c *Change) { c.Report(5, 0, 0, broken) },
		"interrupted 6 broken": func(c *Change) { c.Start(); c.Count(6); c.End(broken, true) },
		"interrupted 0 broken": func(c *Change) { c.Start(); c.Discard(); c.End(broken, true) },
		"refused 0 no right":   func(c *Change) { c.Discard(); c.Refuse("no right") },
		"":                     func(c *Change) { c.Discard() },
	} {
		withRig(t, func(t *testing.T, r *rig) {
			c := r.Begin(KindChange, operator, "act")
			act(From(With(t.Context(), c)))
			c.End(nil, false)
			act(From(t.Context()))
			got := ""
			for _, e := range r.list(Query{}).Items {
				got += fmt.Sprintf("%s %d %s", e.Outcome, e.Count, e.Error)
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestALongActionLeavesATraceBeforeItEnds(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		c := r.Begin(KindChange, operator, "purge")
		c.Describe("ids", "1", "2", "3", "4", "5", "6")
		c.Describe("type", "1", "2", "3", "4", "5")
		c.Describe("absent")
		c.Start()
		c.Start()
		if r.stored(changes) != 1 || r.list(Query{}).Items[0].Outcome != Started || r.logged("level=INFO") != 1 {
			t.Errorf("after the start: %s", &r.output)
		}
		<-time.After(time.Second)
		c.Report(3, 2, 1, nil)
		c.End(nil, false)
		const line = `level=WARN msg=audit.change caller.via=rest caller.token=oncall caller.address=192.0.2.1 action=purge ` +
			`target.ids="1, 2, 3, 4, 5 and 1 more" target.type="1, 2, 3, 4, 5" outcome=failed count=3 skipped=2 failed=1 durationMs=1000` + "\n"
		if r.stored(changes) != 1 || r.list(Query{}).Items[0].Count != 3 || r.logged(line) != 1 {
			t.Errorf("after the end: %s", &r.output)
		}
	})
}

func TestUsersTextIsBoundedMaskedAndHarmless(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		text := "a\u202e\u009b\n redis://u:hunter2@h " + strings.Repeat("\x00é", 5000)
		c := r.Begin(KindChange, Caller{Token: text, User: text, Address: text, ForwardedFor: text}, text)
		for i := range 100 {
			c.Describe(strconv.Itoa(i)+text, text)
		}
		c.End(errors.New(text), false)
		e := r.list(Query{}).Items[0]
		all := fmt.Sprint(e)
		if len(all) > 7<<10 || len(e.Target) != maxTargetMembers || strings.Contains(all, "hunter2") ||
			strings.ContainsAny(all, "\u202e\u009b\n\x00") || !strings.HasPrefix(e.Error, `a\u202e\u009b\u000a redis://`) {
			t.Errorf("%d bytes: %q", len(all), all)
		}
	})
}

func TestAFloodIsSummedUpAndPushesNothingElseOut(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.change("pause")
		const minutes, perMinute = 25, 500
		for minute := range minutes {
			for i := range perMinute {
				r.Begin(KindRefused, Caller{Address: strconv.Itoa(i % 50)}, "authenticate").Refuse("wrong")
			}
			if minute == 0 {
				r.Begin(KindChange, operator, "purge").Refuse("no right")
			}
			<-time.After(sumWindow + time.Second)
		}
		lines := r.logged("action=authenticate")
		if lines != minutes*(2*maxSeries+1) || r.logged("requests=9 ") != minutes*maxSeries || r.logged("requests=400 ") != minutes {
			t.Errorf("%d lines for %d requests", lines, minutes*perMinute)
		}
		if r.stored(wrongTokens) != wrongTokens.limit || r.stored(denials) != 1 || r.stored(changes) != 1 {
			t.Errorf("stored: %d, %d and %d", r.stored(wrongTokens), r.stored(denials), r.stored(changes))
		}
	})
}

func TestASumKeepsWhatItsRequestsHaveInCommon(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for i := range 4 {
			c := r.BeginSummed(operator, "publish")
			c.Describe("process", "orders")
			c.Describe("id", strconv.Itoa(i))
			c.Report(10, 0, 2, nil)
			c.End(nil, false)
		}
		if r.logged("audit.traffic") != 1 {
			t.Errorf("within the window: %s", &r.output)
		}
		r.Close(t.Context())
		const sum = "caller.address=192.0.2.1 action=publish target.process=orders outcome=failed count=30 failed=6 requests=3\n"
		if r.logged(sum) != 1 || r.stored(traffic) != 2 || r.stored(changes) != 0 {
			t.Errorf("after closing: %s", &r.output)
		}
	})
}

func TestEntriesAreLoggedDuringAnOutageAndStoredAfterIt(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for outage := 1; outage <= 2; outage++ {
			r.setFault(func(context.Context) error { return errors.New("down") })
			for i := range changes.limit + 1 {
				r.change(fmt.Sprint(outage, "-", i))
			}
			<-time.After(time.Minute)
			page := r.list(Query{Limit: maxPageSize})
			if page.Error != "down" || len(page.Items) != changes.limit || page.NextCursor != "" || r.logged("audit.not_stored") != outage {
				t.Fatalf("%d items, error %q, %d warnings", len(page.Items), page.Error, r.logged("audit.not_stored"))
			}
			r.setFault(nil)
			<-time.After(retryInterval)
			page = r.list(Query{Limit: maxPageSize})
			if r.stored(changes) != changes.limit || page.Items[changes.limit-1].Action != fmt.Sprint(outage, "-1") || r.queues[changes].Len() > 0 {
				t.Errorf("%d are stored, from %v", r.stored(changes), page.Items[changes.limit-1])
			}
		}
		if r.logged("audit.change") != 2*(changes.limit+1) {
			t.Errorf("%d lines", r.logged("audit.change"))
		}
	})
}

func TestAHangingStoreDelaysNoActionAndBarelyTheExit(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.setFault(func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		began := time.Now()
		r.change("pause")
		r.Close(t.Context())
		if time.Since(began) != closeTimeout+time.Millisecond || r.logged("audit.change") != 1 || r.logged("audit.not_stored") != 1 {
			t.Errorf("after %s: %s", time.Since(began), &r.output)
		}
	})
}

func TestOldEntriesExpire(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.change("old")
		<-time.After(retention / 2)
		r.change("new")
		<-time.After(retention/2 + time.Second)
		items := r.list(Query{}).Items
		if len(items) != 1 || items[0].Action != "new" {
			t.Errorf("got %v", items)
		}
	})
}

func TestListFiltersAndPages(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for _, action := range []string{"Stop-1", "start", "stop-2", "stop-3"} {
			r.change(action)
		}
		c := r.Begin(KindTraffic, Caller{Token: "shop"}, "cancel")
		c.Describe("id", "nonstop")
		c.End(nil, false)
		for query, want := range map[Query]string{
			{Limit: 2}:               "cancel stop-3 | stop-2 start | Stop-1 | ",
			{Limit: 2, Text: "STOP"}: "cancel stop-3 | stop-2 Stop-1 | ",
			{Limit: 1, Text: "stop", Kind: KindChange}: "stop-3 | stop-2 | Stop-1 | ",
			{Text: "shop"}:      "cancel | ",
			{Kind: KindRefused}: "| ",
		} {
			got := ""
			for more := true; more; more = query.Cursor != "" {
				page := r.list(query)
				for _, e := range page.Items {
					got += e.Action + " "
				}
				got, query.Cursor = got+"| ", page.NextCursor
			}
			if got != want {
				t.Errorf("%+v: got %q, want %q", query, got, want)
			}
		}
		for _, query := range []Query{{Kind: "other"}, {Limit: -1}, {Limit: maxPageSize + 1}, {Cursor: "7"}} {
			_, err := r.List(t.Context(), query)
			if !errors.Is(err, host.ErrInvalid) {
				t.Errorf("%+v: %v", query, err)
			}
		}
	})
}
