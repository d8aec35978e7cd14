package features

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// endlessImport runs until the lab's mark "end".
const endlessImport = `{"import":{"ms":10}}`

// onEveryKindOfQueue runs a test on Redis, and in the full tier on every broker and kind of queue.
func onEveryKindOfQueue(t *testing.T, test func(*testing.T, e2e.Broker)) {
	t.Parallel()
	e2e.EachBroker(t, test)
	if testenv.IsFull() {
		e2e.On(t, test, "KafkaShare", "RabbitMQ4Classic")
	}
}

// deploy starts a host, and stops it once it has worked on a job.
func (l *lab) deploy(id string) *e2e.Program {
	l.T.Helper()
	before := len(l.Imported(id))
	host := l.work()
	l.AwaitRows(id, before+5)
	host.Stop(limit)
	return host
}

// storedRow returns the next row according to the job's record, or 0.
func (l *lab) storedRow(id string) int {
	var at struct{ NextID int }
	_ = json.Unmarshal(l.Job(id).Checkpoint, &at) // there may be none yet
	return max(at.NextID-e2e.FirstImportID, 0)
}

func TestRetriesResumeAndOperatorsKeepOrDropTheCheckpoint(t *testing.T) {
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b))
		commands := map[string][]string{
			"replayed":        {"dlq", "replay", "--process=play"},
			"replayed-afresh": {"dlq", "replay", "--process=play", "--drop-checkpoint"},
			"retried":         {"jobs", "retry"},
			"retried-afresh":  {"jobs", "retry", "--drop-checkpoint"},
		}
		for id := range commands {
			// The second attempt fails before it has saved.
			l.Publish(id, `{"import":{"rows":8,"fail":[3,3,5]}}`)
		}
		host := l.work()
		l.AwaitCount("", tracking.StateDead, len(commands))
		e2e.Eventually(t, limit, "the dead letters", func() bool { return len(l.Contents("play").Dead) >= len(commands) })
		for _, show := range [][]string{{"jobs", "show", "retried"}, {"dlq", "show", "replayed", "--process=play"}} {
			shown := l.command(show...)
			if !strings.Contains(shown, strconv.Itoa(e2e.FirstImportID+5)) {
				t.Errorf("%v does not show the checkpoint:\n%s", show, shown)
			}
		}
		for id, command := range commands {
			l.WantEachRowOnce(id)
			l.command(append(command, id)...)
			if strings.HasSuffix(id, "afresh") {
				l.AwaitRows(id, 10)
				repeats := l.Repeats(id)
				if len(repeats) != 1 || repeats[0].Rows != 5 {
					t.Errorf("%s has repeated %+v, want its 5 rows", id, repeats)
				}
				continue
			}
			job := l.AwaitState(id, tracking.StateComplete)
			l.WantEachRowOnce(id)
			if len(l.Imported(id)) != 8 || job.Checkpoint != nil {
				t.Errorf("%s has ended with %d rows and the checkpoint %s", id, len(l.Imported(id)), job.Checkpoint)
			}
		}
		if strings.Contains(host.Stderr.String(), "nextId") {
			t.Errorf("the log has a checkpoint:\n%s", host.Stderr.Tail())
		}
	})
}

func TestDeploysCostALongJobNoAttemptKeyOrStep(t *testing.T) {
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b), "idempotency: {ttl: 1h}", "circuit_breaker: {failures: 1}", "concurrency_limit: {limit: 2}")
		l.Edit("max_attempts: 3", "max_attempts: 1", "max_crashes: 3", "max_crashes: 1")
		l.Publish("unique", endlessImport, consumer.UniqueUntilFinished("k"))
		l.command("workflows", "submit", l.writeFile(`{"id":"w","steps":{
			"long":{"process":"play","type":"play.job","payload":`+endlessImport+`},
			"next":{"process":"play","type":"play.job","needs":["long"]}}}`))
		page, err := l.API.WorkflowSteps(t.Context(), "w", consumer.StepQuery{})
		testenv.Must(t, err)
		step := page.Steps[slices.IndexFunc(page.Steps, func(s consumer.StepStatus) bool { return s.Name == "long" })].JobID

		for range 3 {
			rows, stepRows := len(l.Imported("unique")), len(l.Imported(step))
			host := l.work()
			l.AwaitRows("unique", rows+5)
			l.AwaitRows(step, stepRows+5)
			host.Stop(limit)
			bad := host.Entries("job.retry", "job.deferred", "job.dead", "breaker.opened")
			_, err = l.API.Publish(t.Context(), "play", "play.job", struct{}{}, consumer.UniqueUntilFinished("k"))
			if len(bad) > 0 || len(l.ReadLedger()) > 0 || !errors.Is(err, consumer.ErrDuplicate) {
				t.Fatalf("the host logged %+v and finished %v, and a publish with the key returned %v", bad, l.RunIDs(), err)
			}
		}
		l.Mark("end")
		l.work()
		l.awaitRuns(3)
		for _, id := range []string{"unique", step} {
			l.WantEachRowOnce(id)
			for _, attempt := range l.AwaitState(id, tracking.StateComplete).Attempts {
				if attempt.Number != 1 || (attempt.Outcome != core.OutcomeReleased && attempt.Outcome != core.OutcomeSuccess) {
					t.Errorf("%s had the run %+v", id, attempt)
				}
			}
		}
		e2e.Eventually(t, limit, "the store has no checkpoint", func() bool { return len(e2e.Keys(t, l.Store.Client(), "*checkpoint:*")) == 0 })
	})
}

func TestAnotherProgramsMessageSurvivesDeploysWithoutAStore(t *testing.T) {
	testenv.Full(t)
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := &lab{&e2e.StoreLab{Lab: e2e.NewPlay(t, e2e.LongSessions(b), "1")}}
		l.Edit("handler_timeout: 2s", "handler_timeout: 2m")
		for _, key := range []string{"format: raw", "default_job_type: play.job", "mapping: {id: body.id}"} {
			l.Extend(key)
		}
		b.Push(t, "play", []string{`{"id":"event","import":{"ms":10,"fail":[2]}}`})
		for range 3 {
			l.deploy("event")
		}
		l.Mark("end")
		l.work()
		l.AwaitSuccess(limit, "event")
		l.WantEachRowOnce("event")
	})
}

func TestKilledHostsJobResumesFromTheStore(t *testing.T) {
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		l.Publish("job", endlessImport)
		host := l.work()
		l.AwaitRows("job", 250)
		host.Kill()
		before := len(l.Imported("job"))
		l.work()
		l.AwaitRows("job", before+1)
		l.Mark("end")
		l.AwaitState("job", tracking.StateComplete)
		repeats := l.Repeats("job")
		if len(repeats) > 1 || (len(repeats) == 1 && repeats[0].Work > 2*time.Second) {
			t.Errorf("the job has repeated %+v", repeats)
		}
	})
}

// importStep is a command that imports one row. It has no call that would load a checkpoint from the store.
const importStep = `read -r job
	case "$job" in *'"checkpoint":'*) row=${job#*'"checkpoint":'}; row=${row%%,*};; *) row=0;; esac
	echo "$JOB_ID $row 1 $PPID $(date +%s%3N)" >> "$LEDGER.rows"
	sleep 0.1
	echo '{"status":"RETRY","continue":true,"checkpoint":'$((row + 1))'}'`

func TestCommandResumesOnAHostThatHasOutlastedItsLease(t *testing.T) {
	testenv.Full(t)
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		const freeze = 6 * time.Second // three leases or sessions
		l := newLab(t, b)
		l.addSections("handlers: {play.job: {exec: {command: [sh, '" + l.writeFile(importStep) + "']}}}")
		l.Publish("job", `{}`)
		host := l.Start(e2e.Stock, nil, "run", "--all")
		e2e.Eventually(t, limit, "the store has a checkpoint", func() bool {
			return len(l.Imported("job")) > 0 && e2e.Number(string(l.Job("job").Checkpoint)) > 5
		})
		host.Signal(syscall.SIGSTOP)
		wait.Sleep(t.Context(), freeze)
		host.Signal(syscall.SIGCONT)
		l.AwaitMoreRows("job", 40)
		startsAgain := slices.ContainsFunc(l.Imported("job")[1:], func(r e2e.ImportedRow) bool { return r.Row == 0 })
		repeats := l.Repeats("job")
		if startsAgain {
			t.Errorf("the job has repeated %+v", repeats)
		}
	})
}

func TestFrozenHostCannotOverwriteTheCheckpointOfALaterRun(t *testing.T) {
	testenv.Full(t)
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		l.Publish("job", endlessImport)
		frozen := l.work()
		e2e.Eventually(t, limit, "the store has a checkpoint", func() bool { return len(l.Imported("job")) > 0 && l.storedRow("job") > 0 })
		l.AwaitMoreRows("job", 10)
		frozen.Signal(syscall.SIGSTOP)
		l.work()
		// The frozen run would reach this row only after three more seconds.
		highest := len(l.Imported("job")) + 300
		e2e.Eventually(t, 2*limit, "the next run is far ahead", func() bool { return l.storedRow("job") > highest })

		frozen.Signal(syscall.SIGTERM)
		frozen.Signal(syscall.SIGCONT)
		lastRow := 0
		e2e.Eventually(t, limit, "the stale host has exited, and the next run still writes", func() bool {
			row := l.storedRow("job")
			if row > 0 && row < highest {
				t.Fatalf("the checkpoint has gone back from row %d to row %d", highest, row)
			}
			highest = max(highest, row)
			if lastRow == 0 && frozen.Exited() {
				lastRow = highest + 200
			}
			return lastRow > 0 && row > lastRow
		})
	})
}

func TestStoppingHostKeepsAJobUntilItsHandlerSaves(t *testing.T) {
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b))
		l.Edit("shutdown_timeout: 5s", "shutdown_timeout: 100ms")
		l.Publish("job", `{"import":{"rows":6,"stall":3}}`)
		old := l.work()
		l.AwaitRows("job", 4)
		old.Signal(syscall.SIGTERM)
		e2e.AwaitLog(l.T, limit, old, "checkpoint.awaited")
		next := l.work()
		_, isKafka := b.(*e2e.Kafka)
		if isKafka {
			// The rebalance lasts until the old host has given the job back.
			e2e.AwaitLog(l.T, limit, next, "host.start")
		} else {
			l.Publish("other", `{}`)
			l.AwaitSuccess(limit, "other")
		}
		if len(l.Imported("job")) != 4 || old.Exited() {
			t.Fatalf("the job has run beside its stalled handler: %+v", l.Imported("job"))
		}
		l.Mark("go")
		l.AwaitState("job", tracking.StateComplete)
		l.WantEachRowOnce("job")
		if old.Wait(limit) != 0 {
			t.Errorf("the old host has failed:\n%s", old.Stderr.Tail())
		}
	})
}

func TestYieldedJobStaysFirstInItsOrder(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, open := range map[string]func(*testing.T) *lab{
		"RabbitMQ": newOrderedQueue,
		"RabbitMQ4Classic": func(t *testing.T) *lab {
			l := newLab(t, e2e.Open(t, "RabbitMQ4Classic"), "ordering: queue", "retry_order: relaxed")
			l.Edit("concurrency: 8", "concurrency: 1")
			return l
		},
		"Redis":                  func(t *testing.T) *lab { return newLab(t, newRedis(t), "ordering: key") },
		"PostgreSQL":             func(t *testing.T) *lab { return newLab(t, e2e.Open(t, "PostgreSQL"), "ordering: key") },
		"Kafka":                  func(t *testing.T) *lab { return newLab(t, newKafka(t)) },
		"Kafka in relaxed order": func(t *testing.T) *lab { return newLab(t, newKafka(t), "retry_order: relaxed") },
		"Kafka without a state store": func(t *testing.T) *lab {
			l := newLab(t, newKafka(t))
			l.Edit("state: {transport: store}\n", "")
			return l
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := open(t)
			l.Publish("first", endlessImport, consumer.Key("k"))
			l.Publish("second", `{}`, consumer.Key("k"))
			for range 3 {
				l.deploy("first")
			}
			l.Mark("end")
			l.work()
			wantRuns(t, l.awaitRuns(2), "first", "second")
			l.WantEachRowOnce("first")
		})
	}
}

func TestOrderedJobThatCrashesItsHostsAfterAYieldBecomesADeadLetter(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRabbitMQ(t), "ordering: queue", "retry_order: relaxed")
	l.Edit("concurrency: 8", "concurrency: 1", "max_crashes: 3", "max_crashes: 1")
	l.Publish("job", `{"import":{"ms":10},"do":["KILL"]}`)
	l.deploy("job")
	l.Mark("end")
	// Two crashes make it a suspect, and two more exceed max_crashes.
	for range 4 {
		l.work().AwaitKilled()
	}
	l.work()
	l.awaitDeadLetter()
}

func TestKeyedJobOnKafkaKeepsItsCheckpointThroughRetriesAndAReplay(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, hasStore := range []bool{true, false} {
		t.Run(fmt.Sprint("store=", hasStore), func(t *testing.T) {
			t.Parallel()
			l := newLab(t, newKafka(t))
			if !hasStore {
				l.Edit("state: {transport: store}\n", "")
			}
			l.Publish("job", `{"import":{"rows":8,"fail":[3,3,5]}}`, consumer.Key("k"))
			l.work()
			l.AwaitState("job", tracking.StateDead)
			l.awaitDeadLetter()
			l.command("dlq", "replay", "--process=play")
			l.AwaitState("job", tracking.StateComplete)
			l.WantEachRowOnce("job")
		})
	}
}

func TestJobsYieldInARebalance(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newKafka(t))
	l.Edit("concurrency: 8", "concurrency: 16", "kafka: {group", "kafka: {partitions: 4, group")
	l.OpenProducer(all.Transports())
	var ids []string
	for i := range 16 {
		ids = append(ids, fmt.Sprint("job-", i))
		l.Publish(ids[i], `{"import":{"ms":50}}`, consumer.Key(ids[i]))
	}
	l.work()
	for _, id := range ids {
		l.AwaitRows(id, 1)
	}
	joined := l.work()
	e2e.Eventually(t, limit, "a job has moved", func() bool {
		return slices.ContainsFunc(ids, func(id string) bool {
			return slices.ContainsFunc(l.Imported(id), func(r e2e.ImportedRow) bool { return r.PID == joined.Cmd.Process.Pid })
		})
	})
	l.Mark("end")
	l.AwaitSuccess(limit, ids...)
	for _, id := range ids {
		l.WantEachRowOnce(id)
	}
}

func TestJobYieldsBeforeRabbitMQsConsumerTimeout(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, ordering := range []string{"none", "queue"} {
		t.Run("ordering="+ordering, func(t *testing.T) {
			t.Parallel()
			b := e2e.NewRabbitMQOn(testrabbit.Start(t, testrabbit.V4).Vhost(t), "quorum")
			b.Server.Ctl(t, "eval", "application:set_env(rabbit, channel_tick_interval, 500).")
			l := newLab(t, b, "ordering: "+ordering, "retry_order: relaxed")
			l.Edit("amqp: {", "amqp: {arguments: {x-consumer-timeout: 6000}, ", "concurrency: 8", "concurrency: 1")
			l.OpenProducer(all.Transports())
			l.Publish("job", `{"import":{"rows":150,"ms":100}}`)
			host := l.work()
			job := l.AwaitState("job", tracking.StateComplete)
			l.WantEachRowOnce("job")
			if len(job.Attempts) < 3 || strings.Contains(host.Stderr.String(), "PRECONDITION_FAILED") {
				t.Errorf("the job had %d runs, and the log is:\n%s", len(job.Attempts), host.Stderr.Tail())
			}
		})
	}
}

func TestJobYieldsWhenItsChildProcessIsReloaded(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t), "isolation: os")
	l.Publish("job", endlessImport)
	host := l.work()
	l.AwaitRows("job", 5)
	l.Edit("concurrency: 8", "concurrency: 7")
	host.Signal(syscall.SIGHUP)
	e2e.Eventually(t, limit, "another child has the job", func() bool {
		rows := l.Imported("job")
		return rows[len(rows)-1].PID != rows[0].PID
	})
	e2e.Eventually(t, limit, "the child writes to the store", func() bool { return l.storedRow("job") > 200 })
	l.Mark("end")
	l.AwaitState("job", tracking.StateComplete)
	l.WantEachRowOnce("job")
}
