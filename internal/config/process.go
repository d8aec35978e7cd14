package config

import (
	"cmp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Process is one entry of the processes section. Spec.Options has its driver options.
type Process struct {
	processes.Spec
	Enabled bool // false: --all leaves it out
	// Family is the Name of the process's transport.Transport.
	Family string
	Traits transport.Traits `json:"-"` // It follows from Family.

	// Topic is set only in the entries of Config.Topics. Those use the name, the transport, the queue and the options.
	Topic *Topic `json:"-"`

	DecoderName     string // the format of a process with a Decoder
	DecoderRevision string // changes with the Decoder's settings

	IdempotencyTTL      time.Duration // 0 = only meta.idempotencyKey counts, for DefaultIdempotencyTTL
	UniqueWindow        time.Duration
	UniqueUntilFinished bool
	Debounce            Debounce
	RateLimit           RateLimit
	CircuitBreaker      CircuitBreaker
	ConcurrencyLimit    ConcurrencyLimit
	// DeadDatabase stores the dead letters if their driver is DeadSQL.
	DeadDatabase Database

	CancelNotices bool
	Library       string

	BacklogWarning time.Duration `json:"-"` // 0 = never. It may differ between hosts, so their fingerprints lack it.

	section section
}

// DefaultBacklogWarning is the default of Process.BacklogWarning.
const DefaultBacklogWarning = 5 * time.Minute

// manySlots is the number of handler goroutines above which a host is likely to starve
// its own broker connections.
const manySlots = 100_000

func (l *loader) loadProcesses() {
	defaults := l.root.at("defaults")
	environment := l.readEnvironment(defaults.key.Keys)
	l.config.positions = map[string]int{}
	for i, s := range l.root.at("processes").children() {
		l.config.positions[s.name] = i
		s.environment = environment
		s.defaults = defaults.own
		l.config.Processes = append(l.config.Processes, l.loadProcess(s))
	}
	if len(l.config.Destinations()) == 0 && len(l.errs) == 0 {
		l.errorf(fileStart, "there are no processes; name at least one under processes:")
	}
}

func (l *loader) loadProcess(s section) *Process {
	s.require("transport", "queue")
	p := &Process{Spec: processes.Spec{Name: s.name}, Enabled: get[bool](s, "enabled"), section: s}
	// These two come first, because they may change defaults.
	events := l.followTopics(p)
	t, configured := l.configureTransport(p)
	p.loadSpec(s)
	l.loadFormat(p, events)
	l.subscribe(p)
	p.loadRetry(s)
	p.loadStateFeatures()
	p.loadCircuitBreaker()
	if configured {
		l.loadDeadLetter(p, t)
	}
	own := s.at("handlers")
	registry := l.registry
	if len(own.children()) > 0 {
		registry = l.goHandlers()
		l.loadHandlers(own, p.Name, registry)
	}
	handlers := l.handlersOf(p)
	if slices.ContainsFunc(handlers, Handler.startsCommands) {
		p.Grace = builtin.KillAfter + 500*time.Millisecond
	}
	if calls := min(concurrentCalls(handlers), manySlots); calls > p.Concurrency && !s.at("concurrency").exists() {
		p.Concurrency = calls
		l.computedDefaults[s.at("concurrency").path] = calls
	}
	p.checkCombinations(s)
	warnOfUnlikelyKeys(s)
	p.warnOfReorderedChanges(s)
	l.checkTypes(p, registry)
	return p
}

func (p *Process) loadSpec(s section) {
	p.Transport = get[string](s, "transport")
	p.Queue = get[string](s, "queue")
	p.Types = getStrings(s, "types")
	p.IgnoreTypes = getStrings(s, "ignore_types")
	p.Replicas = get[int](s, "replicas")
	p.Concurrency = get[int](s, "concurrency")
	p.Priority = core.PriorityMode(get[string](s, "priority"))
	p.Ordering = core.Ordering(get[string](s, "ordering"))
	p.FairBy = get[string](s, "fair_by")
	p.OrderBy = get[string](s, "order_by")
	var chosenOrdering core.Ordering
	if s.at("ordering").exists() {
		chosenOrdering = p.Ordering
	}
	p.SetOrder(chosenOrdering, core.RetryOrder(get[string](s, "retry_order")))
	p.HandlerTimeout = cmp.Or(get[time.Duration](s, "handler_timeout"), -1) // 0s means none
	p.ShutdownTimeout = get[time.Duration](s, "shutdown_timeout")
	p.StopOnOutage = get[bool](s, "stop_on_outage")
	p.MaxCrashes = get[int](s, "max_crashes")
	p.MaxDefers = get[int](s, "max_defers")
	p.MaxStuck = get[int](s, "max_stuck")
	p.MaxSize = get[int](s, "max_size")
	p.DefaultJobType = get[string](s, "default_job_type")
	p.RetryUnregistered = get[string](s, "unregistered") == "retry"
	p.SkipUnregistered = get[string](s, "unregistered") == "skip"
	p.FailUnregistered = get[string](s, "unregistered") == "dead"
	p.LogSuccess = get[bool](s, "log_success")
	p.BacklogWarning = get[time.Duration](s, "backlog_warning")
	p.CancelNotices = get[bool](s, "cancel_notices")
	p.Library = get[string](s, "library")
	p.Accept = getStrings(s, "accept")
	p.Isolation = supervision.Isolation(get[string](s, "isolation"))
	p.MemoryLimit = int64(get[int](s, "memory_limit"))
	p.Restart = processes.Restart{
		Initial: get[time.Duration](s, "restart.initial"),
		Max:     get[time.Duration](s, "restart.max"),
		Limit:   get[int](s, "restart.limit"),
	}
	p.Recycle = processes.Recycle{
		Jobs:   get[int](s, "recycle.jobs"),
		Memory: int64(get[int](s, "recycle.memory")),
		After:  get[time.Duration](s, "recycle.after"),
	}
}

func (p *Process) checkCombinations(s section) {
	for _, mistake := range p.Check() {
		at := s.at(mistake.Key)
		// A missing or invalid limit has its own error already.
		lacksLimit := hasKey(at.key.Keys, "limit") && !at.at("limit").exists()
		if !lacksLimit {
			at.errorf("", "%s", mistake.Err)
		}
	}
	if slots := p.Replicas * p.Concurrency; slots > manySlots {
		s.warnf("replicas", "× concurrency is %d × %d = %d jobs at once, which can overload this host and time out its broker connections; lower one of them",
			p.Replicas, p.Concurrency, slots)
	}
}

// checkTypes requires a handler for each of the process's types, unless an invalid
// handler entry may have been the missing one.
func (l *loader) checkTypes(p *Process, registry *core.Registry) {
	if l.opts.Registry == nil || hasInvalidHandlers(l.root) || hasInvalidHandlers(p.section) {
		return
	}
	for _, filter := range p.Types {
		if _, err := registry.View([]string{filter}); err != nil {
			l.addProblem(p.Name, l.errorAt(p.section.at("types").position(), "%s.%s", p.section.path, err))
		}
	}
}

func hasInvalidHandlers(parent section) bool {
	handlers := parent.at("handlers")
	return parent.isInvalid("handlers") || (handlers.exists() && len(handlers.own.invalid) > 0)
}
