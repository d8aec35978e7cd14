package combination

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

var firstSeed = flag.Int("first-seed", 0, "seed of the first scenario on real servers")

const (
	// shortLease is also Kafka's session timeout.
	shortLease = 5 * time.Second
	longFault  = shortLease + 2*time.Second
	// realLag allows for a loaded machine. The virtual clock checks exact times.
	realLag = 3 * time.Second
)

// layout says in which order a queue delivers its jobs.
type layout string

const (
	plainQueue   layout = "plain"
	orderedQueue layout = "ordered"
	strictQueue  layout = "strict"
	levelsQueue  layout = "levels" // priorities under a limit
	fairQueue    layout = "fair"   // priorities under limits by tenant, and tenants take turns
)

// onBroker puts the stores on the server of the queues.
const onBroker = "same"

// plan has what a scenario on real servers is sure to have. Its seed picks the rest.
type plan struct {
	broker, stores string // see e2e.Open
	queue          layout
	// actions has faults of the broker, which outlast the lease, and the operator's actions on a whole queue.
	// No host crashes unless it has actCrash.
	actions       []action
	stopsOnOutage bool
	// changesOrder starts a plain queue with a strict order, and any other without an order.
	changesOrder bool
	// hasBackups starts more hosts than the preferred ones; see package wakeorder.
	hasBackups bool
	// hasSlowStore gives the tracking store a delay, under on_outage: run.
	hasSlowStore bool
}

// quickPlans run in the default tier too.
var quickPlans = []plan{
	{broker: "PostgreSQL", stores: onBroker, queue: strictQueue, actions: []action{actReboot}},
	{broker: "Redis", stores: "Redis", queue: fairQueue, actions: []action{actStall, actCrash}},
	{broker: "RabbitMQ", stores: "Redis", queue: plainQueue, actions: []action{actOutage, actPause}},
	{broker: "Kafka", stores: "Redis", queue: strictQueue, actions: []action{actCrash}},
}

var fullPlans = []plan{
	{broker: "Redis", stores: onBroker, queue: strictQueue, actions: []action{actReboot, actPause}},
	{broker: "Redis", stores: "Redis", queue: plainQueue, actions: []action{actCrash, actMove, actEmpty}},
	{broker: "Redis", stores: "Redis", queue: orderedQueue, actions: []action{actOutage, actCrash}},
	{broker: "Redis", stores: "Redis", queue: levelsQueue, actions: []action{actOutage}},
	{broker: "RabbitMQ", stores: "Redis", queue: orderedQueue, actions: []action{actCrash, actPause}},
	{broker: "RabbitMQ", stores: "PostgreSQL", queue: levelsQueue, actions: []action{actReboot, actCrash}},
	{broker: "RabbitMQ", stores: "PostgreSQL", queue: orderedQueue, actions: []action{actStall}},
	{broker: "Kafka", stores: "Redis", queue: plainQueue, actions: []action{actStall, actCrash}},
	{broker: "Kafka", stores: "Redis", queue: orderedQueue, actions: []action{actOutage, actPause}},
	{broker: "Kafka", stores: "PostgreSQL", queue: strictQueue, actions: []action{actReboot}},
	{broker: "PostgreSQL", stores: "PostgreSQL", queue: plainQueue, actions: []action{actCrash}},
	{broker: "PostgreSQL", stores: onBroker, queue: fairQueue, actions: []action{actStall, actPause}},
	{broker: "PostgreSQL", stores: "PostgreSQL", queue: orderedQueue, actions: []action{actCrash, actMove, actEmpty}},
	{broker: "NewestPostgreSQL", stores: "NewestPostgreSQL", queue: levelsQueue, actions: []action{actOutage}},
	{broker: "NewestPostgreSQL", stores: "NewestPostgreSQL", queue: strictQueue, actions: []action{actCrash, actPause}},
	{broker: "NewestPostgreSQL", stores: onBroker, queue: fairQueue, actions: []action{actOutage, actCrash}},
	{broker: "PgBouncer", stores: "PgBouncer", queue: plainQueue, actions: []action{actCrash}},
	{broker: "PgBouncer", stores: onBroker, queue: strictQueue, actions: []action{actOutage}},
	{broker: "PgBouncer", stores: "PgBouncer", queue: fairQueue, actions: []action{actCrash, actPause}},
	{broker: "Redis", stores: onBroker, queue: plainQueue, actions: []action{actOutage, actPause}, stopsOnOutage: true},

	{broker: "Redis", stores: "Redis", queue: plainQueue, changesOrder: true},
	{broker: "Redis", stores: "Redis", queue: strictQueue, changesOrder: true},
	{broker: "PostgreSQL", stores: onBroker, queue: strictQueue, changesOrder: true},
	{broker: "PostgreSQL", stores: onBroker, queue: plainQueue, changesOrder: true},

	{broker: "Redis", stores: "Redis", queue: levelsQueue, actions: []action{actCrash, actOutage}, hasBackups: true},
	{broker: "Redis", stores: onBroker, queue: strictQueue, actions: []action{actOutage, actCrash}, hasBackups: true},
	{broker: "PostgreSQL", stores: onBroker, queue: fairQueue, actions: []action{actCrash, actOutage}, hasBackups: true},

	{broker: "Kafka", stores: "Redis", queue: plainQueue, hasSlowStore: true},
	{broker: "Redis", stores: "PostgreSQL", queue: levelsQueue, hasSlowStore: true},
}

func TestRealBrokers(t *testing.T) {
	outbox := testsql.Start(t, testsql.Postgres)
	plans := quickPlans
	if testenv.IsFull() {
		plans = slices.Concat(quickPlans, fullPlans)
	}
	counts := newTally()
	t.Cleanup(func() {
		// These rules depend on the broker. The others have too few checks here, and are judged on the virtual clock.
		counts.judge(t, len(quickPlans)+len(fullPlans), []string{"final state", "repeat", "outage", "commit", "order", "strict order", "key overlap", "limit", "resume", "record"})
	})
	for i, p := range plans {
		seed := *firstSeed + i
		t.Run(fmt.Sprintf("%s/%s/seed=%d", p.broker, p.queue, seed), func(t *testing.T) {
			t.Parallel()
			testserver.AdmitHeavy(t)
			b := p.openBroker(t)
			s := p.scenario(seed, b)
			d := deploy(t, s.settings, b, p.stores, outbox.Migrated(t))
			play(t, s.steps, d, &history{settings: s.settings, traits: p.traits(b)}, counts)
		})
	}
}

func (p plan) has(a action) bool { return slices.Contains(p.actions, a) }

func (p plan) openBroker(t *testing.T) e2e.Broker {
	if p.has(actReboot) || p.has(actStall) {
		return e2e.PrivateBrokers[p.broker](t)
	}
	return e2e.Open(t, p.broker)
}

func (p plan) traits(b e2e.Broker) traits {
	known := traits{isReal: true, hasWitness: true, startLag: realLag, handlerLag: realLag, storesOnBroker: p.stores == onBroker}
	switch b.(type) {
	case *e2e.Kafka:
		known.settlesInTwoSteps = true
		known.rebalanceTime = shortLease + realLag
	case *e2e.RabbitMQ:
		known.settlesInTwoSteps = true
		known.hasBlindAcks = true
		known.appendsSuspects = true
	default:
		known.keepsDeliveries = true
		known.isKeyed = p.queue != plainQueue && p.queue != levelsQueue
	}
	return known
}

// scenario spreads the plan's actions, and an outage of a store, over the steps of a seed.
func (p plan) scenario(seed int, b e2e.Broker) scenario {
	s := generate(seed, func(_ *rand.Rand, s *settings) {
		p.adapt(s, b)
		if seed%2 == 0 {
			s.useEveryFeature()
		}
		if p.changesOrder {
			s.rollout = changeOfOrder(*s, true)
		}
		// With a mapping, the client's jobs go to Kafka's due topic. One strict plan covers that, and one the job topic.
		if p.broker == "Kafka" && s.isStrict {
			s.mapped = p.has(actReboot)
		}
	})
	s.steps = slices.DeleteFunc(s.steps, func(next step) bool {
		if next.action == actCrash {
			return !p.has(actCrash)
		}
		// The dead letters share their database with the outbox, for which the client waits.
		return next.isServerFault() && next.server == deadStore
	})
	s.addRetries()
	if _, hasTables := b.(*e2e.Postgres); hasTables && p.stores == onBroker {
		s.joinTransactions()
	}
	for i, a := range p.actions {
		p.addAction(&s, a, len(s.steps)*(i+1)/(len(p.actions)+2))
	}
	store := []server{stateStore, trackingStore}[seed%2]
	s.steps = slices.Insert(s.steps, len(s.steps)*3/4, step{action: actOutage, server: store, duration: time.Second})
	return s
}

// addRetries gives every second job a retry or a deferral, and nothing that could end it before. Otherwise so
// few scenarios would hardly check the strict order and the checkpoints.
func (s *scenario) addRetries() {
	for _, next := range s.steps {
		job := next.job
		if job != nil && job.Serial%2 == 0 {
			first := []string{"RETRY", "DEFER"}[job.Serial/2%2]
			job.ensureRuns(20*time.Millisecond, first, "SUCCESS")
		}
	}
}

// addAction aims an action at the first job from a position on.
func (p plan) addAction(s *scenario, a action, from int) {
	const work = 3 * time.Second
	at := s.interruptJob(from, work, step{action: a, after: work / 2, process: s.processes[0], server: broker, duration: longFault, isPlanned: true})
	job := s.steps[at].during
	isCrash := a == actCrash && job != nil
	switch {
	case s.steps[at].isServerFault(): // a few operations meet the fault, and the others would only fail too
		s.steps = slices.Insert(s.steps, min(at+4, len(s.steps)), step{action: actAwait})
	case isCrash && slices.Contains(s.types, finishingType): // the crash follows a commit
		job.jobType = finishingType
		job.Lingers = 3 * work
		job.Work = 0
	case isCrash && p.queue == plainQueue: // the crash follows a checkpoint that must be stored
		job.jobType = "plain"
		job.Work = parts * work
		s.steps[at].after += work + realLag
	}
}

func (p plan) adapt(s *settings, b e2e.Broker) {
	s.hosts = 2
	if p.hasBackups {
		s.hosts = 5
	}
	s.fleet = true
	s.checkpoints = true
	s.onOutage = tracking.OutageWait
	if p.hasSlowStore {
		s.onOutage = tracking.OutageRun
		s.variant = slowness
	}
	s.stopsOnOutage = p.stopsOnOutage
	s.hasMoves = p.has(actMove)
	s.processes = []string{"first"}
	if s.hasMoves {
		s.processes = append(s.processes, "second")
	}
	s.types = []string{"pooled", "plain"}
	if _, ok := b.(*e2e.Postgres); ok {
		s.types = []string{"pooled", finishingType}
	}
	switch p.queue {
	case orderedQueue, strictQueue:
		s.ordering = core.OrderingKey
		s.isStrict = p.queue == strictQueue
		s.keysPerTenant = 1
		if _, ok := b.(*e2e.RabbitMQ); ok {
			s.ordering = core.OrderingQueue
			s.concurrency = 1
		}
	case levelsQueue, fairQueue:
		s.hasPriorities = true
		s.limit = max(s.limit, 1)
		s.isFair = p.queue == fairQueue
		s.limitByTenant = s.limitByTenant || s.isFair
		s.byTenant = s.byTenant || s.isFair
	}
}

func (s *settings) useEveryFeature() {
	s.idempotency = true
	s.unique = true
	s.untilFinished = true
	s.debounce = true
	s.hasWorkflows = true
	s.mapped = true
	s.rate = 10
	s.limit = 2
}
