package features

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

func TestReplayRunsAfterALaterPublishOfItsIDWasCancelled(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		const failing = `{"do":["FAIL"]}`
		l := newLab(t, e2e.LongSessions(b))
		l.Publish("A", failing)
		l.work()
		l.awaitDeadLetter()
		l.Publish("A", `{}`, consumer.Delay(time.Hour))
		l.Cancel("A")
		l.command("dlq", "replay", "--process=play", "--id=A")
		if run := l.awaitRuns(2)[1]; string(run.Payload) != failing {
			t.Errorf("the second run has the payload %s", run.Payload)
		}
		l.AwaitState("A", tracking.StateDead)
	})
}

func TestForeignJobRunsAfterItsIDWasCancelled(t *testing.T) {
	for _, first := range []string{"tracked", "foreign"} {
		for _, date := range []string{"same second", "undated"} {
			t.Run(first+"/"+date, func(t *testing.T) {
				simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
					body := `{"jobId":"A","jobType":"play.job","payload":{}}`
					if date != "undated" {
						body = fmt.Sprintf(`{"createdAt":%d,%s`, time.Now().Unix(), body[1:])
					}
					var cancelled atomic.Bool
					s.handle = func(*core.Job) error {
						if cancelled.Load() {
							return nil
						}
						return consumer.RetryAfter(time.Minute, errors.New("no luck"))
					}
					s.start()
					time.Sleep(100 * time.Millisecond)
					if first == "tracked" {
						s.Publish("A", `{}`)
					} else {
						s.broker.Push("play", []byte(body))
					}
					s.wantAfter(300*time.Millisecond, "A")
					s.Cancel("A")
					cancelled.Store(true)
					s.broker.Push("play", []byte(body))
					s.wantAfter(time.Second, "A", "A")
					s.wantAfter(2*time.Minute, "A", "A") // the cancelled retry is dropped
					s.wantEmptyQueue()
					if job := s.Job("A"); job.State != tracking.StateComplete {
						t.Errorf("the job is %s", job.State)
					}
				})
			})
		}
	}
}

func TestOneIDOnTwoQueuesIsTwoJobs(t *testing.T) {
	simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
		testenv.Must(t, s.registry.Handle("echo", func(ctx context.Context, job *core.Job) error {
			if err := consumer.SetResult(ctx, json.RawMessage(job.Payload)); err != nil {
				return err
			}
			return s.run(ctx, job)
		}))
		s.start(consumer.Consume("other"))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		queues := []string{"play", "other"}
		for _, queue := range queues {
			_, err := s.API.Publish(ctx, queue, "echo", []string{queue}, consumer.ID("A"), consumer.Delay(time.Minute))
			testenv.Must(t, err)
		}
		for name, err := range map[string]error{
			"Retry": s.API.Retry(ctx, "A"), "Cancel": s.API.Cancel(ctx, "A"),
			"Remove": s.API.Remove(ctx, "A"), "Wait": s.API.Wait(ctx, "A", nil),
		} {
			if !errors.Is(err, tracking.ErrAmbiguous) {
				t.Errorf("%s without a queue: %v", name, err)
			}
		}
		testenv.Must(t, s.API.In("other").Retry(ctx, "A"))
		s.wantAfter(time.Second, "A")
		for _, queue := range queues {
			var result []string
			if err := s.API.In(queue).Wait(ctx, "A", &result); err != nil || !slices.Equal(result, []string{queue}) {
				t.Errorf("Wait in %s: %v, %v", queue, result, err)
			}
		}
		s.wantAfter(time.Minute, "A", "A")
	})
}

func TestAmbiguousCommandAsksForTheProcess(t *testing.T) {
	t.Parallel()
	l := newLab(t, newRedis(t))
	l.Edit("processes:\n", "processes:\n  other: {transport: redis, queue: other}\n")
	l.OpenProducer(all.Transports())
	l.Publish("A", `{}`)
	_, err := l.API.Publish(t.Context(), "other", "play.job", struct{}{}, consumer.ID("A"), consumer.Delay(time.Hour))
	testenv.Must(t, err)
	if code, _, stderr := l.Run(e2e.Worker, "jobs", "retry", "A"); code == 0 || !strings.Contains(stderr, "other and play; name the process") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	l.command("jobs", "retry", "--process=other", "A")
	l.work()
	l.AwaitCount("", tracking.StateComplete, 2)
	wantRuns(t, l.ReadLedger(), "A", "A")
}

func TestRemovalOutlivesEveryDelayedPublishOfAnID(t *testing.T) {
	for _, delay := range []time.Duration{70 * time.Second, 2 * time.Hour} {
		t.Run(delay.String(), func(t *testing.T) {
			simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
				s.start(consumer.WithTracking(s.store, tracking.Options{Retention: time.Second}))
				s.Publish("A", `{}`, consumer.Delay(delay))
				s.Publish("A", `{}`, consumer.Delay(3*time.Second))
				testenv.Must(t, s.API.Remove(t.Context(), "A"))
				s.wantAfter(delay + time.Minute)
				s.wantEmptyQueue()
			})
		})
	}
}

func TestCancellationReachesAKafkaGroupThatLagsBeyondRetention(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newKafka(t))
	l.Edit("tracking: {", "tracking: {retention: 1s, ")
	l.OpenProducer(all.Transports())
	l.Publish("cancelled", `{}`, consumer.Key("k"))
	l.Publish("kept", `{}`, consumer.Key("k"))
	l.Cancel("cancelled")
	l.work()
	l.awaitRuns(1)
	e2e.Eventually(t, limit, "the records have expired", func() bool {
		counts, err := l.API.Counts(t.Context(), "", "")
		return err == nil && slices.Max(append(slices.Collect(maps.Values(counts)), 0)) == 0
	})
	kafka := l.Broker.(*e2e.Kafka)
	l.Edit("  play:\n", "  lagging:\n", "group: "+kafka.Group("play"), "group: "+kafka.OtherGroup().Group("play"))
	l.work()
	wantRuns(t, l.awaitRuns(2), "kept", "kept")
}

func TestOnlyItsOwnerFreesAUniqueKey(t *testing.T) {
	for name, stop := range map[string]func(*consumer.Client, context.Context, string) error{
		"cancel": (*consumer.Client).Cancel, "remove": (*consumer.Client).Remove,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
				wantOwner := func(owner string) {
					t.Helper()
					id, err := s.API.Publish(t.Context(), "play", "play.job", struct{}{}, consumer.Unique("k", time.Hour))
					if id != owner || !errors.Is(err, consumer.ErrDuplicate) {
						t.Fatalf("got %q, %v; want a duplicate of %s", id, err, owner)
					}
				}
				s.start()
				s.API = s.worker.Client() // shares its state store
				s.Publish("former owner", `{}`, consumer.Unique("k", time.Second), consumer.Delay(30*time.Minute))
				time.Sleep(2 * time.Second)
				s.Publish("owner", `{}`, consumer.Unique("k", time.Hour), consumer.Delay(30*time.Minute))
				testenv.Must(t, stop(s.API, t.Context(), "former owner"))
				wantOwner("owner")
				testenv.Must(t, stop(s.API, t.Context(), "owner"))
				s.Publish("replacement", `{}`, consumer.Unique("k", time.Hour))
				s.wantAfter(31*time.Minute, "replacement")
				wantOwner("replacement")
			})
		})
	}
}

func TestImportOfACancelledJobIsANewPublish(t *testing.T) {
	t.Parallel()
	l := newLab(t, newRedis(t))
	l.Publish("A", `{}`)
	l.Publish("B", `{}`, consumer.Meta("publishId", "row-1"))
	l.Cancel("A", "B")
	var file strings.Builder
	for _, id := range []string{"A", "B"} {
		fmt.Fprintf(&file, `{"jobId":%q,"jobType":"play.job","payload":{},"meta":%s}`+"\n", id, l.Job(id).Meta)
	}
	if !strings.Contains(file.String(), "trackingRev") {
		t.Fatalf("the export has no identity: %s", &file)
	}
	l.command("publish", "--process=play", "--file="+l.writeFile(file.String()))
	l.work()
	l.AwaitEmpty("play", limit)
	if ran := e2e.Results(l.ReadLedger(), "SUCCESS"); ran["A"] != 1 || ran["B"] != 1 {
		t.Errorf("runs: %v, want one of each", ran)
	}
}

func TestRepeatedScheduleTickStaysCancelled(t *testing.T) {
	simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
		entry, begin := consumer.Schedule{Name: "report", Every: time.Minute, Type: "play.job"}, time.Now()
		s.broker.Pause("play")
		// Two workers with separate state both publish the tick. One gets no confirmation and repeats it.
		s.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, LoseReply: true, Times: 1})
		s.start(consumer.WithSchedule(entry))
		s.start(consumer.WithSchedule(entry))
		time.Sleep(time.Minute + time.Millisecond)
		before := len(s.broker.Held("play").Ready)
		s.Cancel(schedule.Schedule{Name: entry.Name}.JobID(begin.Add(time.Minute)))
		time.Sleep(30 * time.Second)
		if len(s.broker.Held("play").Ready) == before {
			t.Fatal("the tick was not repeated")
		}
		s.broker.Resume("play")
		s.wantAfter(10 * time.Second)
		s.wantEmptyQueue()
	})
}
