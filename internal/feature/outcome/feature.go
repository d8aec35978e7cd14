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
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/host"
)

// Feature reports the failures of the processes that a host or its child runs, and the write errors of any program.
func Feature(s *host.Service) (host.Attachment, error) {
	all := &reporters{service: s, byProcess: map[string]*reporter{}}
	own := all.of("")
	s.WriteErrors().OnChange(func() {
		own.mu.Lock()
		defer own.mu.Unlock()
		own.noteChange()
	})
	if s.Role() == host.RoleClient {
		return host.Attachment{Name: "outcome", Value: own, Changes: answerChange}, nil
	}
	return host.Attachment{
		Name:    "outcome",
		Value:   own,
		Extend:  func(p *config.Process) core.Extension { return core.Extension{Listener: all.of(p.Name).listen} },
		Relayed: all.listenToChild,
		Changes: answerChange,
	}, nil
}

// reporters has one reporter for each process, which its engines share.
type reporters struct {
	service *host.Service

	mu        sync.Mutex
	byProcess map[string]*reporter
}

func (all *reporters) of(process string) *reporter {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byProcess[process] == nil {
		all.byProcess[process] = newReporter(all.service, process)
	}
	return all.byProcess[process]
}

// listenToChild records the failures of a child process that has no shared store to write to. Its
// events have the handler's pattern, but no job.
func (all *reporters) listenToChild(e *core.Event) {
	hasExpired := e.Kind == eventkind.Finished && e.Reason == reasonExpired
	if !e.Failed() && !hasExpired {
		return
	}
	_, shared, err := all.service.FleetStore()
	if err != nil || shared {
		return
	}
	jobType := cmp.Or(e.Type, history.OtherType)
	if hasExpired {
		all.of(e.Process).addExpiry(jobType)
	} else {
		all.of(e.Process).add(jobType, e)
	}
}
