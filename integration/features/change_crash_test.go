package features

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

var faultyWorker = e2e.Build("worker-faults", "./integration/worker", "-tags", "faults")

// changeScene is one kind of change to a job that has a unique key and an ordering key.
type changeScene struct {
	// command has ID in place of the job's id.
	command string
	// failsUnder is the retry_order under which the job fails for good before the change. Otherwise it is delayed.
	failsUnder string
	// succeeds means that the job must run after the change. Otherwise it must not.
	succeeds bool
	// locks means that a killed command keeps the job locked for half a minute.
	locks bool
}

var changeScenes = map[host.ChangeKind]changeScene{
	host.Cancel:     {command: "jobs cancel --where=payload.owner=ID --yes"},
	host.Retry:      {command: "jobs retry --state=delayed --where=payload.owner=ID --yes", succeeds: true, locks: true},
	host.Reschedule: {command: "jobs reschedule ID --in=2h", succeeds: true, locks: true},
	host.Edit:       {command: "jobs edit ID --payload={}", failsUnder: "hold", succeeds: true},
	host.Replay:     {command: "dlq replay --process=play --to=other --where=payload.owner=ID --yes", failsUnder: "strict", succeeds: true},
	host.Move:       {command: "move --from=play --to=other", succeeds: true},
	host.Empty:      {command: "empty --process=play --yes"},
	host.Erase:      {command: "erase --where=payload.owner=ID --yes"},
}

func TestChangeThatIsKilledBetweenTwoStepsIsFinishedByARepeat(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, kind := range []host.ChangeKind{host.Cancel, host.Retry, host.Reschedule, host.Edit, host.Replay, host.Move, host.Empty, host.Erase} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			e2e.On(t, func(t *testing.T, b e2e.Broker) { changeScenes[kind].play(t, b, kind) }, "Redis", "PostgreSQL")
		})
	}
}

func (s changeScene) play(t *testing.T, b e2e.Broker, kind host.ChangeKind) {
	l := newLab(t, b, "ordering: key", "retry_order: "+cmp.Or(s.failsUnder, "strict"), "unique: {until: finished}", "types: [play.job]")
	if kind == host.Move { // A strict order allows no move beside workers.
		l.Edit("retry_order: strict", "retry_order: relaxed")
	}
	l.addTarget("")
	l.work()
	// Each job has the name of the point at which its change dies.
	ids := []string{string(fault.ChangeChecked), string(fault.ChangePrepared), string(fault.ChangeActed), string(fault.ChangeCommitted)}
	for _, id := range ids {
		s.publish(l, id)
		l.Start(faultyWorker, []string{"CONSUMER_FAULTS=" + id + "=kill@1"}, s.args(id)...).AwaitKilled()
		if !s.locks {
			l.command(s.args(id)...)
		}
	}
	for _, id := range ids {
		if s.locks {
			s.repeatAfterLock(l, id)
		}
		if kind == host.Move || kind == host.Reschedule {
			l.command("jobs", "retry", id)
		}
	}
	for _, id := range ids {
		s.verify(l, id)
	}
	for _, process := range []string{"play", "other"} {
		l.awaitOutput(`"done": 0`, "jobs", "cancel", "--process="+process, "--dry-run", "-o", "json")
	}
	// No copy of a job waits to run a second time.
	l.awaitOutput(`"done": 0`, "empty", "--process=play", "--dry-run", "-o", "json")
}

func (s changeScene) args(id string) []string {
	return strings.Fields(strings.ReplaceAll(s.command, "ID", id))
}

func (s changeScene) publish(l *lab, id string) {
	keys := []consumer.PublishOption{consumer.Key(id), consumer.Meta("uniqueKey", id)}
	if s.failsUnder == "" {
		l.Publish(id, fmt.Sprintf(`{"owner":%q}`, id), append(keys, consumer.Delay(time.Hour))...)
		return
	}
	if s.failsUnder == "hold" {
		l.Publish(id, `{"do":["FAIL"]}`, keys...)
		l.awaitOutput(`"job_id": "`+id, "stats", "-o", "json")
	} else { // Only the other process has a handler for this type.
		l.PublishType("play.other", id, fmt.Sprintf(`{"owner":%q}`, id), keys...)
		l.awaitDeadLetter()
	}
}

func (s changeScene) repeatAfterLock(l *lab, id string) {
	e2e.Eventually(l.T, limit, "the repeat is accepted", func() bool {
		code, stdout, _ := l.Run(e2e.Worker, s.args(id)...)
		isAccepted := code == 0 && !strings.Contains(stdout, "being republished")
		if !isAccepted {
			time.Sleep(2 * time.Second)
		}
		return isAccepted
	})
}

// verify also runs a later job with the same keys.
func (s changeScene) verify(l *lab, id string) {
	want := 0
	if s.succeeds {
		want = 1
		l.AwaitState(id, tracking.StateComplete)
	}
	e2e.Eventually(l.T, limit, "the unique key of "+id+" is free", func() bool {
		_, err := l.API.Publish(l.T.Context(), "play", "play.job", struct{}{}, consumer.ID(id+"-next"), consumer.Key(id), consumer.Meta("uniqueKey", id))
		return err == nil
	})
	l.AwaitState(id+"-next", tracking.StateComplete)
	got := e2e.Results(l.ReadLedger(), "SUCCESS")[id]
	if got != want {
		l.T.Errorf("%s has succeeded %d times, want %d", id, got, want)
	}
}
