package commands

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// kafkaLab has the process play on Kafka, with two partitions, and the stores on Redis.
type kafkaLab struct {
	*e2e.Lab
	log   *e2e.Kafka
	queue string // the first topic, and the group
}

func newKafkaLab(t *testing.T, log *e2e.Kafka, protocol string) kafkaLab {
	store := e2e.Open(t, "Redis")
	l := kafkaLab{Lab: e2e.NewBareLab(t, store), log: log, queue: log.Queue("play")}
	l.Configure(switchConfig(l.queue, store, log))
	switchTo(l.Lab, store, log)
	l.Edit("    idempotency: {}\n", "", "partitions: 2", "partitions: 2, protocol: "+protocol) // Idempotency would hide a rerun.
	return l
}

func eachKafkaProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	for _, protocol := range []string{"classic", "next"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			test(t, protocol)
		})
	}
}

func (l kafkaLab) producer() e2e.Producer { return e2e.NewProducer(l.T, l.Connect(all.Transports())) }

// leaveBacklog runs 20 jobs and a failing one, and then leaves 10 ready ones and a delayed one without a host.
func (l kafkaLab) leaveBacklog() (ready []string) {
	host, p := l.StartPlay(), l.producer()
	p.Publish("dead", `{"do":["FAIL"]}`)
	l.AwaitSuccess(time.Minute, p.PublishMany("finished", 20)...)
	awaitRecord(l.T, p, "dead", tracking.StateDead)
	host.Stop(time.Minute)
	p.Publish("delayed", "{}", consumer.Delay(time.Hour))
	return p.PublishMany("ready", 10)
}

// forgetSavedOffsets makes the group look like that of an earlier release, which had no state topic.
func (l kafkaLab) forgetSavedOffsets(topic string) {
	_, err := l.log.Admin.DeleteTopic(l.T.Context(), topic+"."+l.queue+".retry.state")
	testenv.Must(l.T, err)
}

func (l kafkaLab) changeTopic() { l.Edit("queue: "+l.queue, "queue: new-"+l.queue) }

func (l kafkaLab) wantProblem(text string, isWanted bool) {
	l.T.Helper()
	if got := problemsOf(l.Lab); strings.Contains(got, text) != isWanted {
		l.T.Errorf("status has %q: want %t:\n%s", text, isWanted, got)
	}
}

func TestJobsFollowTheirProcessToAnotherTopicAndNeverRunAgain(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	server := testkafka.StartSecured(t, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=500").Server
	eachKafkaProtocol(t, func(t *testing.T, protocol string) {
		l := newKafkaLab(t, e2e.NewKafkaOn(t, server), protocol)
		ready := l.leaveBacklog()
		late := l.producer()
		l.changeTopic()
		l.StartPlay()
		l.AwaitSuccess(time.Minute, l.producer().PublishMany("new", 2)...)
		l.wantProblem("11 waiting jobs and 1 dead letter at its previous address", true)
		l.Expect("move --process=play", 0, "10 ready, 1 delayed, 1 dead")
		l.AwaitSuccess(time.Minute, ready...)

		e2e.Eventually(t, 3*time.Minute, "the old offsets to expire", func() bool { return len(server.Committed(t, l.queue)[l.queue]) == 0 })
		l.wantProblem("previous_address", false)
		late.Publish("late", "{}")
		l.Expect("move --process=play", 0, "moved 1 job ")
		l.AwaitSuccess(time.Minute, "late")
		for id, runs := range e2e.Results(l.ReadLedger(), "SUCCESS") {
			if runs > 1 {
				t.Errorf("%s has run %d times", id, runs)
			}
		}
	})
}

func TestAMoveAsksBeforeItRepeatsJobsWhoseOffsetsAreGone(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newKafkaLab(t, e2e.NewKafka(t), "classic")
	l.leaveBacklog()
	l.changeTopic()
	forget := func(partition int32) {
		deleted, err := l.log.Admin.DeleteOffsets(t.Context(), l.queue, kadm.TopicsSet{l.queue: {partition: {}}})
		testenv.Must(t, errors.Join(err, deleted.Error()))
	}
	forget(0)
	l.forgetSavedOffsets(l.queue)
	l.wantProblem("may have run already", true)
	l.Expect("move --process=play --dry-run", 0, "would move")
	l.Expect("move --process=play", 2, "may have run already", "--yes")
	l.Append("  old: {transport: kafka, queue: " + l.queue + ", enabled: false}\n")
	l.Expect("move --from=old --to=play", 2, "may have run already")
	forget(1)
	l.Expect("move --process=play", 2, "31 of the jobs")
	l.Expect("move --process=play --yes", 0, "31 ready, 1 delayed, 1 dead")
	l.wantProblem("previous_address", false)
}

func TestAnotherQueueNameMovesNoRecordOfTheTopicsThatAreStillRead(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newKafkaLab(t, e2e.NewKafka(t), "classic")
	l.log.Add(t, l.log.Queue("events"), 2)
	l.Edit("partitions: 2", "topics: ["+l.log.Queue("events")+"], partitions: 2")
	l.producer().Publish("delayed", "{}", consumer.Delay(time.Hour))
	l.log.Push(t, "events", []string{e2e.Envelope("event", "play.job", "{}")})
	host := l.StartPlay()
	l.AwaitSuccess(time.Minute, "event")
	host.Stop(time.Minute)
	l.log.Push(t, "events", []string{e2e.Envelope("waiting", "play.job", "{}")})
	l.changeTopic()
	l.Expect("move --process=play", 0, "0 ready, 1 delayed")
}

func TestAProcessResumesAfterItsOffsetsHaveExpired(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newKafkaLab(t, e2e.NewKafka(t), "classic")
	l.Edit("state: {transport: redis}\ntracking: {transport: redis}\n", "")
	host := l.StartPlay()
	l.AwaitSuccess(time.Minute, l.producer().PublishMany("finished", 20)...)
	host.Stop(time.Minute)
	waiting := l.producer().PublishMany("waiting", 4)
	_, err := l.log.Server.Admin(t).DeleteGroup(t.Context(), l.queue)
	testenv.Must(t, err)
	l.wantRunsInAll(24, waiting)
}

// wantRunsInAll runs a host until the latest jobs have succeeded.
func (l kafkaLab) wantRunsInAll(want int, latest []string) {
	l.T.Helper()
	host := l.Start(e2e.Worker, nil, "run", "--all")
	l.AwaitSuccess(time.Minute, latest...)
	host.Stop(time.Minute)
	if got := len(l.ReadLedger()); got != want {
		l.T.Errorf("there were %d runs, want %d", got, want)
	}
}

func TestAProcessThatStartsAtTheEndOfANewTopicTakesJobsOnceItHasAPosition(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	eachKafkaProtocol(t, func(t *testing.T, protocol string) {
		const publish = "publish --type=play.job --process=play"
		l := newKafkaLab(t, e2e.NewKafka(t), protocol)
		host := l.StartPlay()
		l.AwaitSuccess(time.Minute, l.producer().PublishMany("old", 1)...)
		host.Stop(time.Minute)
		l.changeTopic()
		l.Edit("partitions: 2", "start: latest, partitions: 2")
		l.Expect(publish, 78, "has no position there yet")

		host = l.StartPlay()
		e2e.AwaitLog(t, time.Minute, host, "process.ready")
		l.AwaitSuccess(time.Minute, l.producer().PublishMany("new", 4)...)
		host.Stop(time.Minute)

		t.Log("the stored address of a host is no position")
		_, err := l.log.Server.Admin(t).DeleteGroup(t.Context(), l.queue)
		testenv.Must(t, err)
		l.forgetSavedOffsets("new-" + l.queue)
		l.Expect(publish, 78, "has no position there yet")
	})
}

func TestARenamedProcessIsRefusedUntilItChoosesAGroup(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	eachKafkaProtocol(t, func(t *testing.T, protocol string) {
		l := newKafkaLab(t, e2e.NewKafka(t), protocol)
		oldName, newName := "old-"+l.queue, "new-"+l.queue
		l.Edit("group: "+l.queue+", ", "", "  play:\n", "  "+oldName+":\n")
		host := l.Start(e2e.Worker, nil, "run", "--all")
		l.Expect("publish --type=play.job --count=20 --process="+oldName, 0)
		l.Expect("publish --type=play.job --count=3 --delay=1h --process="+oldName, 0)
		e2e.Eventually(t, time.Minute, "the jobs", func() bool { return len(l.ReadLedger()) == 20 })
		host.Stop(time.Minute)

		l.Edit("  "+oldName+":\n", "  "+newName+":\n")
		l.Expect("run --all", 78, "if you have renamed the process", "if it is a new subscriber")
		// For its first seconds, a store does not vouch that it knows all hosts.
		e2e.Eventually(t, time.Minute, "the stranded jobs", func() bool { return strings.Contains(problemsOf(l.Lab), "has left 3 waiting jobs") })
		if _, stdout, _ := l.Run(e2e.Worker, "doctor", "-o", "json"); !strings.Contains(stdout, `set kafka.group: \"`+oldName) {
			t.Errorf("doctor says:\n%s", stdout)
		}
		l.Edit("partitions: 2", "group: "+oldName+", partitions: 2")
		l.wantProblem("unknown_queue", false)
		l.log.Push(t, "play", []string{e2e.Envelope("waiting", "play.job", "{}")})
		l.wantRunsInAll(21, []string{"waiting"})

		l.Edit("group: "+oldName, "group: "+newName)
		l.Start(e2e.Worker, nil, "run", "--all")
		e2e.Eventually(t, time.Minute, "the new subscriber", func() bool { return len(l.ReadLedger()) == 42 })
		l.wantProblem("has left 3 waiting jobs", true)
		l.Append("  rescue: {transport: kafka, enabled: false, queue: " + l.queue + ", kafka: {group: " + oldName + ", topic_pattern: _}}\n")
		l.Expect("move --from=rescue --to="+newName, 0, "0 ready, 3 delayed")
	})
}

func TestANewSubscriberBesideAStoppedOneNeedsNoGroup(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newKafkaLab(t, e2e.NewKafka(t), "classic")
	l.Edit("group: "+l.queue+", ", "", "  play:\n", "  first-"+l.queue+":\n")
	l.log.Push(t, "play", []string{e2e.Envelope("event", "play.job", "{}")})
	l.wantRunsInAll(1, []string{"event"})
	l.Append("  second-" + l.queue + ": {transport: kafka, queue: " + l.queue + "}\n")
	l.Start(e2e.Worker, nil, "run", "--process=second-"+l.queue)
	e2e.Eventually(t, time.Minute, "the second run", func() bool { return len(l.ReadLedger()) == 2 })
}
