package workflow

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/luastore"
)

// smallLimit replaces both limits of 1,000. With those, a call on the embedded Redis can time out on a busy machine.
const smallLimit = 8

var withSmallLimits = limitedStores(tablestore.Limits{Budget: smallLimit, DeferredRaces: smallLimit})

// There are more races than a call sets aside.
func testManyRaces(f *flow) { f.decideRaces(smallLimit+4, 2, func(call func()) { call() }) }

// decideRaces lets one success decide many races, which share some winners. It passes each call that follows from that
// success to run.
func (f *flow) decideRaces(races, winners int, run func(call func())) {
	lines := []string{"start"}
	for i := range winners {
		lines = append(lines, fmt.Sprintf("go%d <start signal=0", i))
	}
	for i := range races {
		lines = append(lines, fmt.Sprintf("wait%d signal=0", i), fmt.Sprintf("join%[1]d <go%[2]d,wait%[1]d first", i, i%winners))
	}
	f.submit(lines...)
	for i := range winners {
		f.signal(fmt.Sprint("go", i), approval)
	}
	success := f.start("start").event(model.EventSucceeded, core.Completion{})

	store := withSmallLimits(state.New(f.backend, slog.New(slog.DiscardHandler)))
	var e model.Effects
	var err error
	run(func() { e, err = store.Record(f.Context(), "p", []model.Event{success}, "") })
	for calls := 1; err == nil && len(e.More) > 0; calls++ {
		if calls > 2*len(lines) {
			f.Fatalf("%d calls have not decided %d races", calls, races)
		}
		run(func() { e, err = store.Advance(f.Context(), e.More) })
	}
	testenv.Must(f.T, err)
	status, err := f.w.Read.Get(f.Context(), f.id)
	testenv.Must(f.T, err)
	equal(f.T, "counts", status.Counts, model.Counts{Total: len(lines), Succeeded: 1 + winners, Queued: races, Skipped: races})
}

func TestTheWorkOfACallDoesNotGrowWithTheRaces(t *testing.T) {
	t.Parallel()
	scripts, tables := luastore.New(), new(table.Memory)
	for name, c := range map[string]struct {
		backend state.Backend
		work    func() int
	}{
		"lua":    {backend: scripts, work: scripts.Commands},
		"memory": {backend: state.OnTables(tables), work: tables.RowsRead},
	} {
		t.Run(name, func(t *testing.T) {
			w, broker := open(t, c.backend)
			mostWork := func(races int) (most int) {
				f := newFlow(t, w, c.backend, broker, fmt.Sprint(races))
				// Each race has its own winner, because the scripts wake all races of one winner in one call.
				f.decideRaces(races, races, func(call func()) {
					before := c.work()
					call()
					most = max(most, c.work()-before)
				})
				return most
			}
			const few, many = 2 * smallLimit, 8 * smallLimit
			forFew, forMany := mostWork(few), mostWork(many)
			if forFew == 0 || forMany > forFew*3/2 {
				t.Errorf("the work of a call grows from %d for %d races to %d for %d", forFew, few, forMany, many)
			}
		})
	}
}
