// Package combination runs seeded mixes of features, operations and faults, and checks the
// resulting history against a model.
//
// To add a feature, pick it in generate, turn it on in config and add its rule to rules.
package combination

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
)

const (
	maxAttempts = 3
	poolSize    = 2
)

// scenario is everything that a seed decides. Goroutine scheduling and jitter still vary.
type scenario struct {
	settings
	steps []step
}

type settings struct {
	hosts, concurrency int
	processes          []string
	types              []string // "plain" has a function as its handler, "pooled" resident workers, "bulk" a bulk handler
	bulkWait           time.Duration
	ordering           core.Ordering
	stopsOnOutage      bool
	isStrict           bool // later jobs of a key wait for a retry
	holdsFailed        bool // they wait for a job that has failed for good, too
	hasPriorities      bool
	hasMoves           bool // no id is used twice then, so that it names a record in any process
	isFair             bool // tenants take turns
	keysPerTenant      int
	latency            time.Duration // of a simulated store, each way

	onOutage            tracking.OutagePolicy // "" = no tracking
	idempotency, unique bool
	rate, burst         int // rate is per second; 0 = no limit
	byTenant            bool

	debounce, untilFinished bool
	hasWorkflows            bool
	fleet                   bool // simulated hosts report, and are paused through the store
	mapped                  bool // foreign publishes are plain messages, which the processes map
	hasHooks                bool // simulated programs have publish middleware and a callback for final failures

	limit         int // of jobs that run at once; 0 = none
	limitByTenant bool

	breaker string // the keys of a circuit breaker; "" = none

	checkpoints bool // most jobs save some

	notices *notices // nil means no cancel_notices

	variant     variant
	rollout     *rollout // nil if the config stays as it is
	queuePrefix string
}

// variant is what a scenario has beyond the usual operations and faults.
type variant string

const (
	ordinary variant = "ordinary"
	longJobs variant = "long jobs"
	crashes  variant = "crashes"  // see addCrashes
	resends  variant = "resends"  // the state store runs every third call twice, as after a lost reply on a Cluster
	stalls   variant = "stalls"   // see addStall
	partial  variant = "partial"  // see status_partial_test.go
	rollouts variant = "rollouts" // see rollout_test.go
	slowness variant = "slow"     // see slow_test.go
	outside  variant = "outside"  // see outside_test.go
)

func (v variant) watchesStatus() bool { return v == stalls || v == partial }

func (s settings) tracked() bool { return s.onOutage != "" }

// outageKey leaves the default unwritten.
func (s settings) outageKey() string {
	if s.onOutage == tracking.OutageRun {
		return ", on_outage: run"
	}
	return ""
}

// hasFixedWindow and attachesWorkers follow from other settings, so that they change no scenario's steps.
func (s settings) hasFixedWindow() bool {
	return s.rate > 0 && !s.byTenant && s.burst == 2 && s.hosts == 2
}

func (s settings) attachesWorkers() bool { return s.burst == 1 }

type action string

const (
	actPublish    action = "publish"
	actOutbox     action = "outbox"
	actForeign    action = "foreign" // a publish that bypasses all features
	actCancel     action = "cancel"
	actRetry      action = "retry"
	actReschedule action = "reschedule"
	actRemove     action = "remove"
	actErase      action = "erase"
	actReplay     action = "replay"
	actWait       action = "wait"

	actPause     action = "pause"
	actRestart   action = "restart"
	actCrash     action = "crash"
	actLoseReply action = "lose reply"
	actOutage    action = "outage" // calls fail
	actStall     action = "stall"  // calls hang
	actSlow      action = "slow"   // a store answers each call late
	actFreeze    action = "freeze" // the broker answers, but delivers nothing
	actReboot    action = "reboot" // a real server stops and starts again
	actCopy      action = "copy"   // the broker delivers the steps in flight a second time
	actAwait     action = "await"  // the client waits for the end of the planned fault
)

// server is the target of a fault.
type server string

const (
	broker        server = "broker"
	trackingStore server = "tracking"
	stateStore    server = "state"
	deadStore     server = "dead letters"
)

type step struct {
	after   time.Duration // since the end of the previous step
	action  action
	job     *jobSpec  // of an operation on a job
	target  *stepSpec // of an operation on a step or its workflow
	process string    // of an action on a whole queue
	during  *jobSpec  // if set, after counts from its start, and the step hits its host

	limit *limitChange // of actLimit

	host        int
	server      server
	duration    time.Duration
	answerTime  time.Duration // of actSlow
	isOfRollout bool
	isPlanned   bool // see plan.actions
	inTx        bool // see joinTransactions
}

func (s step) isFault() bool {
	return s.job == nil && s.target == nil && s.limit == nil && !s.isOnQueue()
}

func (s step) isServerFault() bool {
	return slices.Contains([]action{actOutage, actStall, actLoseReply, actReboot}, s.action)
}

func (s step) isOnQueue() bool { return s.action == actMove || s.action == actEmpty }

// address names the record of a job.
type address struct{ process, id string }

type jobSpec struct {
	address
	script
	keySpec
	jobType, tenant, partitionKey string
	idempotencyKey, uniqueKey     string
	priority                      string
	delay, deadline               time.Duration
}

// script is the payload of a job.
type script struct {
	Serial  int      // -1 for the step of a workflow
	Step    string   `json:",omitempty"` // its name; it succeeds once its dead letter is replayed
	Skips   []string `json:",omitempty"` // the steps that its success skips
	Results []string // by attempt; the last one repeats
	Work    time.Duration
	Saves   bool          `json:",omitempty"` // it does its work in parts, with a checkpoint after each
	Lingers time.Duration `json:",omitempty"` // between FinishInTx and the end of the handler
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func millis(r *rand.Rand, choices ...time.Duration) time.Duration {
	return pick(r, choices...) * time.Millisecond
}

// generate picks a scenario. adapt fits the settings to the environment.
func generate(seed int, adapt func(*rand.Rand, *settings)) scenario {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	s := scenario{settings: settings{
		hosts: pick(r, 2, 3), concurrency: pick(r, 1, 3, 8), ordering: core.OrderingNone, latency: millis(r, 0, 1, 10),
		processes:   pick(r, []string{"first"}, []string{"first", "second"}),
		types:       pick(r, []string{"plain"}, []string{"pooled"}, []string{"plain", "pooled"}),
		onOutage:    pick(r, "", tracking.OutageRun, tracking.OutageWait, tracking.OutageWait, tracking.OutageWait),
		idempotency: pick(r, true, false), unique: pick(r, true, false),
		rate: pick(r, 0, 2, 10), burst: pick(r, 1, 2), byTenant: pick(r, true, false),
		keysPerTenant: pick(r, 1, 5), variant: ordinary,
	}}
	keys := rand.New(rand.NewPCG(uint64(seed), 1))
	s.debounce, s.untilFinished = pick(keys, true, false), pick(keys, true, false)
	s.fleet = keys.IntN(4) == 0
	s.limit, s.limitByTenant = pick(r, 0, 0, 1, 2), pick(r, true, false)
	workflows := rand.New(rand.NewPCG(uint64(seed), 2))
	s.hasWorkflows = workflows.IntN(3) == 0
	s.mapped = rand.New(rand.NewPCG(uint64(seed), 3)).IntN(3) == 0
	s.breaker = pick(rand.New(rand.NewPCG(uint64(seed), 4)), "", "", "failures: 2", "failures: 1, by: meta.tenantId")
	savers := rand.New(rand.NewPCG(uint64(seed), 9))
	s.checkpoints = savers.IntN(2) == 0
	adapt(r, &s.settings)

	operations := []action{actReplay}
	if s.tracked() {
		operations = append(operations, actCancel, actCancel, actRetry, actRetry, actRemove, actWait, actReschedule)
	}
	// Each scenario has only some kinds of fault, so that their excuses do not hide each other.
	faults := slices.DeleteFunc([]action{actPause, actRestart, actCrash, actLoseReply, actOutage, actStall},
		func(action) bool { return r.IntN(3) > 0 })
	var jobs []*jobSpec
	for range 60 {
		next := step{after: millis(r, 0, 0, 0, 0, 5, 40, 200, 900)}
		n := r.IntN(100)
		switch {
		case n < 55 || len(jobs) == 0:
			next.action, next.job = pick(r, actPublish, actPublish, actPublish, actOutbox, actForeign), s.newJob(r, jobs)
			jobs = append(jobs, next.job)
			if s.unique && next.action == actPublish {
				next.job.uniqueKey = pick(r, "", "", "", "u1", "u2")
			}
		case n < 88 || len(faults) == 0:
			next.action, next.job = pick(r, operations...), pickRecent(r, jobs)
			next.duration = millis(r, 0, 3000)
		default:
			next.action, next.host = pick(r, faults...), r.IntN(s.hosts)
			next.server = pick(r, broker, trackingStore, trackingStore, stateStore, stateStore, deadStore)
			next.duration = millis(r, 50, 400, 400, 3000, 3000, 12000)
		}
		s.steps = append(s.steps, next)
	}
	s.addKeys(keys)
	if s.hasWorkflows {
		s.addWorkflows(workflows)
		s.addApproval(rand.New(rand.NewPCG(uint64(seed), 9)))
	}
	if s.variant == longJobs || (s.variant == outside && workflows.IntN(4) == 0) {
		s.lengthenJobs(workflows)
	}
	if s.variant == outside {
		s.addOutsideActions(workflows)
	}
	if s.checkpoints {
		s.addCheckpoints(savers)
	}
	if s.variant == crashes {
		s.addCrashes(workflows)
	}
	if s.tracked() && (s.variant == crashes || s.variant == outside || s.variant == slowness) {
		s.addHastyActions()
	}
	s.addErasures()
	if s.variant == slowness {
		s.addSlowStore(rand.New(rand.NewPCG(uint64(seed), 11)))
	}
	if s.variant == stalls {
		s.addStall(r)
	}
	if s.rollout != nil {
		s.addRollout(r)
	}
	if s.holdsFailed {
		s.holdFailures()
	}
	if s.limitsTenantsInTurn() {
		s.addFlood(r)
	}
	s.addLimitChanges(rand.New(rand.NewPCG(uint64(seed), 21)))
	return s
}

func pickRecent(r *rand.Rand, jobs []*jobSpec) *jobSpec {
	return pick(r, jobs[max(len(jobs)-pick(r, 3, 12), 0):]...)
}

func (s settings) newJob(r *rand.Rand, earlier []*jobSpec) *jobSpec {
	results := pick(r, "SUCCESS", "SUCCESS", "SUCCESS", "RETRY SUCCESS", "DEFER SUCCESS", "RETRY", "FAIL", "DISCARD")
	job := &jobSpec{
		address: address{pick(r, s.processes...), fmt.Sprint("job", len(earlier))},
		script:  script{Serial: len(earlier), Results: strings.Fields(results), Work: millis(r, 0, 1, 20, 300, 1500)},
		jobType: pick(r, s.types...), tenant: pick(r, "a", "a", "b", "c"),
		idempotencyKey: pick(r, "", "", "", fmt.Sprint("key", len(earlier)/8)),
		delay:          millis(r, 0, 0, 0, 0, 500, 6000), deadline: millis(r, 0, 0, 0, 0, 300, 2000),
	}
	// A tenant has several keys, so that ordered jobs also queue behind each other for its rate limit.
	job.partitionKey = fmt.Sprint(job.tenant, r.IntN(s.keysPerTenant))
	if s.hasPriorities {
		job.priority = pick(r, "", "critical", "high", "low")
	}
	if len(earlier) > 0 && r.IntN(4) == 0 && !s.hasMoves && !s.holdsFailed {
		job.id = pickRecent(r, earlier).id
	}
	return job
}

// config returns the processes section. extra has further lines for each process.
func (s settings) config(extra ...string) string {
	lines := append(slices.Clip(extra), "max_crashes: 20", "shutdown_timeout: 1s",
		fmt.Sprint("concurrency: ", s.concurrency), fmt.Sprint("ordering: ", s.ordering),
		fmt.Sprintf("retry: {type: fixed, max_attempts: %d, base_delay: 700ms, jitter: 0}", maxAttempts))
	if s.holdsFailed {
		lines = append(lines, "retry_order: hold")
	} else if s.isStrict {
		lines = append(lines, "retry_order: strict")
	} else {
		lines = append(lines, "retry_order: relaxed")
	}
	if s.stopsOnOutage {
		lines = append(lines, "stop_on_outage: true")
	}
	if s.variant.watchesStatus() {
		lines = append(lines, fmt.Sprint("backlog_warning: ", backlogWarning))
	}
	if s.hasPriorities {
		lines = append(lines, "priority: levels")
	}
	if s.isFair {
		lines = append(lines, "fair_by: meta.tenantId")
	}
	if s.mapped {
		lines = append(lines, "format: raw", "mapping: "+plainMapping)
	}
	if s.notices != nil {
		lines = append(lines, "cancel_notices: true")
	}
	if s.idempotency {
		lines = append(lines, "idempotency: {ttl: 24h}")
	}
	if s.hasFixedWindow() {
		lines = append(lines, fmt.Sprintf("rate_limit: {limit: %d, fixed_window: true}", s.rate))
	} else if by := ""; s.rate > 0 {
		if s.byTenant {
			by = ", by: meta.tenantId"
		}
		lines = append(lines, fmt.Sprintf("rate_limit: {limit: %d, burst: %d%s}", s.rate, s.burst, by))
	}
	if by := ""; s.limit > 0 {
		if s.limitByTenant {
			by = ", by: meta.tenantId"
		}
		lines = append(lines, fmt.Sprintf("concurrency_limit: {limit: %d%s}", s.limit, by))
	}
	if s.breaker != "" {
		lines = append(lines, "circuit_breaker: {probe_interval: 200ms, grace: 1s, "+s.breaker+"}")
	}
	text := []byte("processes:\n")
	for _, name := range s.processes {
		text = fmt.Appendf(text, "  %s:\n    transport: redis\n    queue: %s\n    %s\n", name, s.queuePrefix+name, strings.Join(lines, "\n    "))
	}
	return string(text)
}
