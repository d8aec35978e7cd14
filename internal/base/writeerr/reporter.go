package writeerr

import "sync/atomic"

// Reporter connects a store to a Journal. The store embeds it. Its zero value records nothing.
//
// Reporter has no exported method, because tracking.Tracker embeds it and would get that method in its public API.
// Journal.Watch and Report reach it through the interface Source instead.
type Reporter struct {
	note atomic.Value // a func(Action, error); not generic, see "Weight" in DESIGN.md
}

func (r *Reporter) reporter() *Reporter { return r }

// Source is a store that embeds Reporter.
type Source interface{ reporter() *Reporter }

// Watch makes the journal record a store's slow lookups, and the writes that the store's server refuses.
// It ignores other errors, because a health probe detects those outages.
func (j *Journal) Watch(store Source, name string) {
	note := func(action Action, err error) {
		switch {
		case action == Lookup:
			j.Note(Lookup, "", err)
		case err == nil, CauseOf(err).RefusesWrites():
			j.Note(action, name, err)
		}
	}
	store.reporter().note.Store(note)
}

// Report passes the result of a store's call to the Journal that watches the store, if there is one.
// The action is Store or Lookup.
func Report(store Source, action Action, err error) {
	note, isWatched := store.reporter().note.Load().(func(Action, error))
	if isWatched {
		note(action, err)
	}
}
