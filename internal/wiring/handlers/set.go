// Package handlers collects the Go handlers that a program registers on a consumer.Worker.
// It lets the command line and consumertest run them without adding to the Worker's API.
package handlers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Set holds the handlers of one worker.
type Set struct {
	Registry *core.Registry
	// Listeners receive the events of Worker.Run.
	Listeners []core.Listener
	// AllowUnreachable turns off the warning of an unreachable handler, for a test that runs only one queue.
	AllowUnreachable bool
	// CatchAll names the process in which a test runs the jobs of all queues.
	CatchAll string
	// Hooks are those of a worker that the command line runs.
	Hooks host.Hooks

	service atomic.Pointer[wiring.Service]

	mu          sync.Mutex // guards Registry and the fields below until Seal
	sealed      bool
	err         error
	definitions []definition
	payloads    []reflect.Type
	// registrations have turned initial into Registry.
	registrations []registration
	initial       *core.Registry
}

type definition struct{ queue, jobType string }

// registration is one change of a registry. Its definition is zero if it applies to every process.
type registration struct {
	definition
	add func(*core.Registry) error
}

// Configure calls set and keeps its error for Err. It panics after Seal.
func (s *Set) Configure(set func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealed {
		panic("consumer: register handlers and middleware before Worker.Run")
	}
	s.err = errors.Join(s.err, set())
}

// Register is Configure for a change of the registry. add may be called again with that of a subscriber.
func (s *Set) Register(add func(*core.Registry) error) {
	s.Configure(func() error {
		s.registrations = append(s.registrations, registration{add: add})
		return add(s.Registry)
	})
}

// Define is Register for the handler of a type whose jobs are published to queue. Such a handler serves every
// process but the subscribers of events, of which one must not do the other's work.
func (s *Set) Define(queue, jobType string, add func(*core.Registry) error) {
	s.Configure(func() error {
		d := definition{queue, jobType}
		hasType := slices.ContainsFunc(s.definitions, func(other definition) bool { return other.jobType == jobType })
		isSubscriber := hasType && !slices.Contains(s.definitions, d)
		s.definitions = append(s.definitions, d)
		s.registrations = append(s.registrations, registration{d, add})
		s.Hooks.RegistryOf = s.registryOf
		if !isSubscriber {
			return add(s.Registry)
		}
		return add(core.NewRegistry())
	})
}

// NotePayload has Warn check the payload type of a handler.
func (s *Set) NotePayload(payload reflect.Type) {
	s.Configure(func() error {
		s.payloads = append(s.payloads, payload)
		return nil
	})
}

// registryOf returns the handlers of one process, without those of the other subscribers of its events. peers
// names the subscribers that the broker's settings show. One type that has handlers in two queues shows them too.
func (s *Set) registryOf(cfg *config.Config, p *config.Process, peers []string) (*core.Registry, error) {
	if err := s.checkDefinitions(cfg, p); err != nil {
		return nil, err
	}
	if p.Name == s.CatchAll {
		return s.Registry.Clone(), nil
	}
	own := p.Queue
	if slices.ContainsFunc(s.definitions, func(d definition) bool { return d.queue == p.Name }) {
		own = p.Name
	}
	queuesOf := map[string][]string{}
	for _, d := range s.definitions {
		queuesOf[d.jobType] = append(queuesOf[d.jobType], d.queue)
	}
	peers = slices.Clone(peers)
	for _, queues := range queuesOf {
		if slices.Contains(queues, own) {
			peers = append(peers, queues...)
		}
	}
	registry := s.initial.Clone()
	var err error
	for _, r := range s.registrations {
		hasTopic := p.IsSubscriber || len(cfg.TopicsOf(r.queue)) > 0
		isForOthers := hasTopic || slices.Contains(peers, r.queue) || len(queuesOf[r.jobType]) > 1
		if r.queue == "" || r.queue == own || !isForOthers {
			err = errors.Join(err, r.add(registry))
		}
	}
	return registry, err
}

// checkDefinitions refuses a handler that would get no job in a process, or that belongs to no process.
func (s *Set) checkDefinitions(cfg *config.Config, p *config.Process) error {
	for _, d := range s.definitions {
		if topic := cfg.Topic(d.queue); topic != nil {
			example := cmp.Or(append(slices.Clip(topic.Topic.Processes), "SUBSCRIBER")...)
			return core.Setupf("%s is a topic, which has no handler: define the event for each subscriber too, as in consumer.Define[P](%q, %q).Handle", d.queue, example, d.jobType)
		}
		if d.queue == p.Name && slices.ContainsFunc(p.IgnoreTypes, func(ignored string) bool { return glob.Match(ignored, d.jobType) }) {
			return core.SetupKeyf("ignore_types", "process %s: ignore_types covers %s, so its handler would never run: remove one of the two", p.Name, d.jobType)
		}
	}
	return nil
}

// Seal ends registration and reports whether this is the first call.
func (s *Set) Seal() (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first = !s.sealed
	s.sealed = true
	return first
}

// Err returns the registration errors. Call it after Seal.
func (s *Set) Err() error { return s.err }

// Warn logs each payload type that would arrive empty, and each definition whose jobs none of the processes would run.
// addQueue tells the user how to consume a missing queue. Call it after Seal.
func (s *Set) Warn(service *wiring.Service, processes []*config.Process, addQueue func(name string) string) {
	for _, payload := range s.payloads {
		warnOfHiddenFields(service.Mistakes(), payload)
	}
	for _, d := range s.definitions {
		if s.AllowUnreachable || slices.ContainsFunc(processes, d.runsOn) {
			continue
		}
		detail := "the handler's queue is not consumed: " + addQueue(d.queue)
		if slices.ContainsFunc(processes, d.arrivesAt) {
			detail = "the queue excludes this job type: add it to QueueConfig.Types, or to types in the config file"
		}
		service.Logger().Warn("handler.unreachable", "queue", d.queue, "jobType", d.jobType, "detail", detail)
	}
}

// arrivesAt accepts both names: LoadClient addresses a process, and NewClient a queue.
func (d definition) arrivesAt(p *config.Process) bool { return d.queue == p.Name || d.queue == p.Queue }

func (d definition) runsOn(p *config.Process) bool {
	matches := func(pattern string) bool {
		return glob.Match(pattern, d.jobType) || glob.Match(d.jobType, pattern)
	}
	return d.arrivesAt(p) && (len(p.Types) == 0 || slices.ContainsFunc(p.Types, matches))
}

// Feature connects the set to a service that the command line opens. It checks definitions
// against the whole file, because one binary often runs different processes on each host.
func (s *Set) Feature(service *wiring.Service) (host.Attachment, error) {
	s.service.Store(service)
	warn := func(cfg *config.Config) {
		s.Warn(service, cfg.Processes, func(name string) string {
			return fmt.Sprintf("add a process named %s to %s, or pass an existing one to consumer.Define", name, cfg.Path)
		})
	}
	return host.Attachment{Name: "handlers", Reloaded: warn, Run: func(ctx context.Context) error {
		warn(service.Config())
		<-ctx.Done()
		return nil
	}}, nil
}

// Service returns the service that Feature was attached to.
func (s *Set) Service() (*wiring.Service, error) {
	if service := s.service.Load(); service != nil {
		return service, nil
	}
	return nil, errors.New("the worker has not started: use its client in a handler or a hook")
}

// Ref is embedded in consumer.Worker. It has no exported methods, and hides its *Set; see "Weight" in DESIGN.md.
type Ref struct{ set any }

func (r *Ref) ref() *Ref { return r }

// Worker is a type that embeds Ref.
type Worker interface{ ref() *Ref }

// Attach gives w a new Set that adds to registry.
func Attach(w Worker, registry *core.Registry) *Set {
	w.ref().set = &Set{Registry: registry, initial: registry.Clone()}
	return Of(w)
}

// Of returns the Set of w.
func Of(w Worker) *Set { return w.ref().set.(*Set) }

// Share gives w the Set of another worker.
func Share(w Worker, s *Set) { w.ref().set = s }
