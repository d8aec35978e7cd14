package trouble

import "sync/atomic"

// Outlet connects the store that embeds it to a Journal, without adding to that store's exported methods. Its zero
// value records nothing.
type Outlet struct {
	note atomic.Value // a func(Action, error); not generic, see "Weight" in DESIGN.md
}

func (o *Outlet) outlet() *Outlet { return o }

// Source is a type that embeds Outlet.
type Source interface{ outlet() *Outlet }

// Watch records the writes that the server of a store refuses, and its slow lookups. Every probe notices its other outages.
func (j *Journal) Watch(store Source, name string) {
	note := func(action Action, err error) {
		switch {
		case action == Lookup:
			j.Note(Lookup, "", err)
		case err == nil, CauseOf(err).RefusesWrites():
			j.Note(action, name, err)
		}
	}
	store.outlet().note.Store(note)
}

// Tell passes the result of a store's call to the Journal that watches it. The action is Store or Lookup.
func Tell(store Source, action Action, err error) {
	note, isWatched := store.outlet().note.Load().(func(Action, error))
	if isWatched {
		note(action, err)
	}
}
