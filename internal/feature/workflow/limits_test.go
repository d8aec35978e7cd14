package workflow

import (
	"fmt"
	"io/fs"
	"strings"
	"testing/fstest"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/redisstore"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/state"
)

// withSmallBudget has a budget that interrupts the work everywhere.
var withSmallBudget = limitedStores(tablestore.Limits{Budget: 4, DeferredRaces: tablestore.MaxDeferredRaces})

// limitedStores returns a constructor of stores that have other limits on the work of one call.
func limitedStores(limits tablestore.Limits) func(*state.Store) model.Store {
	files := fstest.MapFS{}
	paths, _ := fs.Glob(redisstore.Sources, "lua/*")
	for _, path := range paths {
		text, _ := redisstore.Sources.ReadFile(path)
		files[path] = &fstest.MapFile{Data: text}
	}
	setLocal(files["lua/records.lua"], "budget", tablestore.CallBudget, int(limits.Budget))
	setLocal(files["lua/rescan.lua"], "MAX_DEFERRED_RACES", tablestore.MaxDeferredRaces, limits.DeferredRaces)
	scripts := redisstore.LoadChangeScripts(func(name string) *state.Script { return state.LoadScript(files, name) })
	return func(shared *state.Store) model.Store {
		if shared.HasTables() {
			return tablestore.NewWithLimits(shared, limits)
		}
		limited := redisstore.New(shared)
		limited.Lua = scripts
		return limited
	}
}

// setLocal changes the initial value of a script's variable, which must be that of package tablestore.
func setLocal(script *fstest.MapFile, name string, usual, value int) {
	const format = "local %s = %d "
	declaration := fmt.Sprintf(format, name, usual)
	before, after, found := strings.Cut(string(script.Data), declaration)
	if !found {
		panic("the scripts lack " + declaration)
	}
	script.Data = []byte(before + fmt.Sprintf(format, name, value) + after)
}
