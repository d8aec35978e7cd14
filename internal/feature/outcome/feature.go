// Package outcome reports the recent failures of each job type, and the failed writes of each program, for the status check.
//
// The history counts failures, but has neither their causes nor their jobs. So each OS process keeps
// a small record for every type that has failed, and stores the records of a process as one report.
// Nothing is written while jobs succeed. A report outlives its host, so a deploy hides no failure.
package outcome

import (
	"cmp"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		WriteErrors() *writeerr.Journal
		Writer() *writer.Writer
	}
}

// Feature reports and reads recent failures.
type Feature struct {
	Deps
	// own reports the write errors.
	own *reporter

	mu sync.Mutex
	// reporters has one reporter for each process, which its engines share.
	reporters map[string]*reporter
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps, reporters: map[string]*reporter{}}
	f.own = f.reporterOf("")
	return f
}

// Attachment reports the failures of the processes that a host or its child runs, and the write errors of any program.
func (f *Feature) Attachment() host.Attachment {
	f.Stores.WriteErrors().OnChange(func() {
		f.own.mu.Lock()
		defer f.own.mu.Unlock()
		f.own.noteChange()
	})
	if f.Role() == host.RoleClient {
		return host.Attachment{Name: "outcome", Changes: answerChange}
	}
	return host.Attachment{
		Name:    "outcome",
		Extend:  func(p *config.Process) core.Extension { return core.Extension{Listener: f.reporterOf(p.Name).listen} },
		Relayed: f.listenToChild,
		Changes: answerChange,
	}
}

func (f *Feature) reporterOf(process string) *reporter {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reporters[process] == nil {
		f.reporters[process] = newReporter(f, process)
	}
	return f.reporters[process]
}

// listenToChild records the failures of a child process that has no shared store to write to. Its
// events have the handler's pattern, but no job.
func (f *Feature) listenToChild(e *core.Event) {
	hasExpired := e.Kind == eventkind.Finished && e.Reason == reasonExpired
	if !e.Failed() && !hasExpired {
		return
	}
	_, shared, err := f.Stores.FleetStore()
	if err != nil || shared {
		return
	}
	jobType := cmp.Or(e.Type, history.OtherType)
	if hasExpired {
		f.reporterOf(e.Process).addExpiry(jobType)
	} else {
		f.reporterOf(e.Process).add(jobType, e)
	}
}
