package commands

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// switchConfig has a transport for each broker. The process play starts on the first, which also holds the stores.
func switchConfig(queue string, stops ...e2e.Broker) string {
	text := "transports:\n"
	for _, b := range stops {
		text += fmt.Sprintf("  %s: {url: %q}\n", b.Transport(), b.URL())
	}
	return text + fmt.Sprintf(`
state: {transport: %[1]s}
tracking: {transport: %[1]s}
defaults:
  kafka: {group: %[2]s, partitions: 2}
processes:
  play:
    transport: %[1]s
    queue: %[2]s
    idempotency: {}
    retry: {type: fixed, max_attempts: 3, base_delay: 1h, max_delay: 1h}
`, stops[0].Transport(), queue)
}

func switchTo(l *e2e.Lab, from, to e2e.Broker) {
	l.Edit("    transport: "+from.Transport(), "    transport: "+to.Transport())
}

// problemsOf returns the output of status, whatever its exit code.
func problemsOf(l *e2e.Lab) string {
	_, stdout, stderr := l.Run(e2e.Worker, "status", "-o", "json")
	return stdout + stderr
}

func awaitRecord(t *testing.T, p e2e.Producer, id string, want tracking.State) {
	t.Helper()
	e2e.Eventually(t, 2*time.Minute, fmt.Sprintf("%s to be %s", id, want), func() bool { return p.Job(id).State == want })
}

func TestJobsFollowTheirProcessToAnotherBroker(t *testing.T) {
	t.Parallel()
	from, to := e2e.Open(t, "Redis"), e2e.Open(t, "RabbitMQ")
	l := e2e.NewBareLab(t, from)
	l.Configure(switchConfig("play", from, to) + "    redis: {prefix: shop}\n    priority: levels\n")
	late := e2e.NewProducer(t, l.Connect(all.Transports()))
	ids := late.PublishMany("job", 6, consumer.Priority(core.PriorityHigh))
	old := l.ReadConfig()
	l.Configure(switchConfig("play", from, to))
	switchTo(l, from, to)
	e2e.Eventually(t, time.Minute, "the problem", func() bool { return strings.Contains(problemsOf(l), "6 waiting jobs") })
	l.Expect("move --process=play --dry-run", 0, "would move 6 jobs")
	l.Expect("move --process=play --limit=2", 0, "moved 2 jobs")
	l.Expect("move --process=play", 0, "moved 4 jobs")
	l.StartPlay()
	l.AwaitSuccess(time.Minute, ids...)

	late.Publish("late", "{}")
	if got := problemsOf(l); !strings.Contains(got, "consumer move --process=play") {
		t.Errorf("status misses a producer at the old address:\n%s", got)
	}
	l.Expect("move --process=play --abandon --yes", 0, `abandoned queue "play"`)
	if got := problemsOf(l); strings.Contains(got, "previous_address") {
		t.Errorf("status reports an abandoned address:\n%s", got)
	}
	l.Configure(old)
	l.Expect("move --process=play", 1, "a host still consumes")
}

// publishSteadily returns a function that stops the producer and returns its jobs.
func publishSteadily(t *testing.T, client *consumer.Client) (stop func() []string) {
	var ids []string
	end := wait.Every(t.Context(), 50*time.Millisecond, func() {
		id, err := client.Publish(t.Context(), "play", "play.job", struct{}{})
		if err != nil {
			t.Error(err)
		}
		ids = append(ids, id)
	})
	t.Cleanup(end)
	return func() []string {
		end()
		return ids
	}
}

// publishLastingJobs leaves a job of each kind that outlasts a switch, and returns the id of a workflow.
func publishLastingJobs(t *testing.T, p e2e.Producer) string {
	p.Publish("done", "{}", consumer.IdempotencyKey("once"))
	p.Publish("delayed", "{}", consumer.Delay(time.Hour), consumer.UniqueUntilFinished("key"))
	p.Publish("cancelled", "{}", consumer.Delay(45*time.Second))
	p.Cancel("cancelled")
	p.Publish("retrying", `{"do":["RETRY","SUCCESS"]}`)
	p.Publish("dead", `{"do":["FAIL"]}`)
	p.Publish("import", `{"import":{"ms":100}}`)
	awaitRecord(t, p, "dead", tracking.StateDead)
	awaitRecord(t, p, "retrying", tracking.StateFailed)
	var steps []consumer.Steps
	for i := range 12 {
		steps = append(steps, consumer.Step(fmt.Sprint("step-", i), "play", "play.job", struct{}{}, consumer.Delay(5*time.Second)))
	}
	id, err := p.API.SubmitWorkflow(t.Context(), consumer.Workflow{Name: "chain", Steps: consumer.Chain(steps...)})
	testenv.Must(t, err)
	return id
}

func finishLastingJobs(l *e2e.Lab, p e2e.Producer, queue, workflowID string) {
	t := l.T
	_, err := p.API.Publish(t.Context(), "play", "play.job", struct{}{}, consumer.UniqueUntilFinished("key"))
	if !errors.Is(err, consumer.ErrDuplicate) {
		t.Errorf("a publish with the unique key returns %v", err)
	}
	p.Publish("duplicate", "{}", consumer.IdempotencyKey("once"))
	awaitRecord(t, p, "duplicate", tracking.StateDiscarded)
	l.Expect("dlq ls", 0, "the script says FAIL")
	delayed := strings.Join(l.Contents(queue).Delayed, " ")
	for _, id := range []string{"delayed", "retrying"} {
		if strings.Count(delayed, id) != 1 {
			t.Errorf("%s has not returned exactly once: %s", id, delayed)
		}
		testenv.Must(t, p.API.Reschedule(t.Context(), id, time.Now()))
	}
	l.Mark("end")
	l.AwaitSuccess(time.Minute, "delayed", "retrying", "import")
	l.WantEachRowOnce("import")
	e2e.Eventually(t, 2*time.Minute, "the workflow", func() bool {
		found, _ := p.API.Workflow(t.Context(), workflowID)
		return found.State == "succeeded"
	})
}

func TestAServiceVisitsEveryBrokerWithJobsInFlight(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	stops := []e2e.Broker{e2e.Open(t, "Redis"), e2e.Open(t, "RabbitMQ"), e2e.Open(t, "Kafka"), e2e.Open(t, "PostgreSQL")}
	l := e2e.NewBareLab(t, stops[0])
	queue := stops[2].Queue("play")
	l.Configure(switchConfig(queue, stops...) + "schedules:\n  tick: {every: 1s, process: play, type: play.tick, payload: {tick: true}}\n")
	hosts := []*e2e.Program{l.StartPlay(), l.StartPlay()}
	first := e2e.NewProducer(t, l.Connect(all.Transports()))
	workflowID := publishLastingJobs(t, first)
	waiter := make(chan error, 1)
	go func() { waiter <- first.API.Wait(t.Context(), "delayed", nil) }()
	stopProducer := publishSteadily(t, first.API)
	for i, from := range stops {
		switchTo(l, from, stops[(i+1)%len(stops)])
		for _, old := range hosts[len(hosts)-2:] {
			hosts = append(hosts, l.StartPlay())
			time.Sleep(2 * time.Second)
			old.Stop(time.Minute)
		}
		time.Sleep(time.Second) // The producer is deployed last.
		ids := stopProducer()
		stopProducer = publishSteadily(t, l.Connect(all.Transports()))
		time.Sleep(35 * time.Second) // The reconciler surveys the waiting jobs.
		if got := problemsOf(l); !strings.Contains(got, "1 dead letter at its previous address") || strings.Contains(got, "jobs_lost") {
			t.Errorf("after leaving %s, status says:\n%s", from.Transport(), got)
		}
		t.Log(l.Expect("move --process=play", 0, "1 dead"))
		l.AwaitSuccess(time.Minute, ids...)
		l.AwaitMoreRows("import", 3)
		if got := problemsOf(l); strings.Contains(got, "previous_address") {
			t.Errorf("after the move from %s, status says:\n%s", from.Transport(), got)
		}
	}
	l.AwaitSuccess(time.Minute, stopProducer()...)
	finishLastingJobs(l, first, queue, workflowID)
	testenv.Must(t, <-waiter)
	wantNoLossOrRepeat(l, first, hosts)
}

func wantNoLossOrRepeat(l *e2e.Lab, p e2e.Producer, hosts []*e2e.Program) {
	t := l.T
	runs := l.ReadLedger()
	for id, n := range e2e.Results(runs, "SUCCESS") {
		if n > 1 || id == "cancelled" {
			t.Errorf("%s has run %d times", id, n)
		}
	}
	for _, h := range hosts {
		// Idempotency would hide the second run of a finished job.
		repeated := slices.DeleteFunc(h.Logged("job.discarded"), func(id string) bool { return id == "duplicate" || id == "cancelled" })
		losses := h.Entries("tracking.jobs_lost", "unique.freed", "workflow.step_lost")
		if len(repeated)+len(losses) > 0 {
			t.Errorf("a host has discarded %v and logged %+v", repeated, losses)
		}
	}
	ticks, err := p.API.Counts(t.Context(), "play", "play.tick")
	if err != nil || ticks[tracking.StateComplete] < 140 || ticks[tracking.StateDiscarded] > 0 {
		t.Errorf("the ticks of four switches are %v: %v", ticks, err)
	}
	t.Logf("%d runs", len(runs))
}

func TestAKilledSwitchRepeatsAtMostOneBatch(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const jobs, batch = 20_000, 1000
	stops := []e2e.Broker{e2e.Open(t, "Redis"), e2e.Open(t, "RabbitMQ"), e2e.Open(t, "Kafka"), e2e.Open(t, "PostgreSQL")}
	l := e2e.NewBareLab(t, stops[0])
	queue := stops[2].Queue("play")
	l.Configure(switchConfig(queue, stops...))
	e2e.NewProducer(t, l.Connect(all.Transports())).Publish("first", "{}")
	l.Push(queue, "play.job", 1, jobs-1, func(int) string { return "{}" })
	ready := func() int { return *cmp.Or(l.Stats().Ready, new(int)) }
	for i, from := range stops {
		before := ready()
		switchTo(l, from, stops[(i+1)%len(stops)])
		l.Expect("topology apply", 0)
		mover := l.Start(e2e.Worker, nil, "move", "--process=play")
		e2e.Eventually(t, time.Minute, "the first batch", func() bool { return ready() > 0 })
		mover.Kill()
		e2e.Eventually(t, time.Minute, "the rest", func() bool {
			t.Log(l.Expect("move --process=play", 0))
			return !strings.Contains(problemsOf(l), "previous_address")
		})
		repeated := ready() - before
		t.Logf("from %s: %d repeated", from.Transport(), repeated)
		if repeated < 0 || repeated > batch {
			t.Errorf("want 0 to %d", batch)
		}
	}
	returned := l.Contents(queue).Ready
	slices.Sort(returned)
	if n := len(slices.Compact(returned)); n != jobs {
		t.Errorf("%d of %d jobs have returned", n, jobs)
	}
}

func TestAnotherKafkaGroupGetsNoFinishedJobFromAMove(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	store, log := e2e.Open(t, "Redis"), e2e.Open(t, "Kafka")
	l := e2e.NewBareLab(t, store)
	queue := log.Queue("play")
	l.Configure(switchConfig(queue, store, log))
	switchTo(l, store, log)
	worker := l.StartPlay()
	p := e2e.NewProducer(t, l.Connect(all.Transports()))
	p.Publish("delayed", "{}", consumer.Delay(time.Hour))
	p.Publish("dead", `{"do":["FAIL"]}`)
	l.AwaitSuccess(time.Minute, p.PublishMany("job", 20)...)
	awaitRecord(t, p, "dead", tracking.StateDead)
	worker.Stop(time.Minute)

	l.Edit("group: "+queue, "group: new-"+queue)
	regrouped := l.ReadConfig()
	switchTo(l, log, store)
	l.Append("  renamed: {transport: kafka, queue: " + queue + "}\n")
	l.Expect("move --from=renamed --to=play --dead", 2, fmt.Sprintf("kafka.group: %q", queue))

	l.Configure(regrouped)
	p.Publish("for both groups", "{}")
	l.Expect("move --process=play", 0, "0 ready, 1 delayed, 1 dead")
}

func TestAJobThatVanishesFromABusyQueueIsLost(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewBareLab(t, b)
		l.Configure(switchConfig("play", b) + "    ordering: key\n    rate_limit: {limit: 2}\n")
		p := e2e.NewProducer(t, l.Connect(all.Transports()))
		p.Publish("popped", "{}", consumer.UniqueUntilFinished("key"))
		stranger := e2e.NewPlay(t, b, "1")
		stranger.Extend("ordering: key")
		stranger.Expect("empty --process=play --yes", 0)
		p.PublishMany("ordered", 200, consumer.Key("account"))
		p.PublishMany("limited", 400)
		began := time.Now()
		l.StartPlay()
		l.StartPlay()
		awaitRecord(t, p, "popped", tracking.StateDiscarded)
		t.Logf("found after %s", time.Since(began))
		e2e.Eventually(t, time.Minute, "the problem", func() bool { return strings.Contains(problemsOf(l), "jobs_lost") })
		p.Publish("again", "{}", consumer.UniqueUntilFinished("key"))
		counts, err := p.API.Counts(t.Context(), "play", "")
		if err != nil || counts[tracking.StateDiscarded] != 1 || counts[tracking.StateInactive] == 0 {
			t.Errorf("the records are %v: %v", counts, err)
		}
	}, "Redis", "PostgreSQL")
}

func TestAMoveToAnotherProcessLeavesOutWhatASubscriberHasCancelled(t *testing.T) {
	t.Parallel()
	store, from := e2e.Open(t, "Redis"), e2e.Open(t, "RabbitMQ")
	l := e2e.NewBareLab(t, store)
	l.Configure(switchConfig("play", store, from) + "  other: {transport: redis, queue: other}\n")
	switchTo(l, store, from)
	p := e2e.NewProducer(t, l.Connect(all.Transports()))
	p.Publish("cancelled", "{}")
	p.Publish("kept", "{}")
	testenv.Must(t, p.API.In("play").Cancel(t.Context(), "cancelled"))
	l.Expect("move --from=play --to=other", 0, "moved 1 job ")
	e2e.SameIDs(t, "moved", l.Contents("other").Ready, []string{"kept"})
	l.Expect("move --from=play --to=other", 0, "moved 0 jobs")
}

func TestAMoveFromARenamedQueueThatIsStillBoundNeedsConsent(t *testing.T) {
	t.Parallel()
	store, rabbit := e2e.Open(t, "Redis"), e2e.Open(t, "RabbitMQ")
	l := e2e.NewBareLab(t, rabbit)
	l.Configure(switchConfig("old", store, rabbit) + "    amqp: {exchange: events, routing_key: paid}\n")
	switchTo(l, store, rabbit)
	l.Expect("publish --process=play --type=play.job", 0)
	l.Edit("queue: old", "queue: new")
	l.Expect("move --process=play", 2, "remove its bindings")
	l.Expect("move --process=play --yes", 0, "moved 1 job ")
	l.Expect("move --process=play", 0, "moved 0 jobs")
}

func TestErasureNeitherNeedsNorMentionsTheBrokerOfAProcessThatWasNeverUsed(t *testing.T) {
	t.Parallel()
	store := e2e.Open(t, "Redis")
	l := e2e.NewBareLab(t, store)
	l.Configure(switchConfig("play", store) + "  spare: {transport: down, queue: spare, enabled: false}\n")
	l.Edit("transports:\n", "transports:\n  down: {url: 'amqp://"+e2e.FreeAddress(t)+"'}\n  log: {url: 'kafka://"+e2e.FreeAddress(t)+"'}\n",
		"  spare:", "  spare-topic: {enabled: false, transport: log, queue: spare}\n  spare:")
	if printed := l.Expect("erase --where=payload.id=7 --yes", 0, "erased 0 jobs"); strings.Contains(printed, "spare") {
		t.Errorf("the report is about unused processes:\n%s", printed)
	}
	l.Edit(", enabled: false", "")
	l.Expect("erase --where=payload.id=7 --yes", 69)
}
