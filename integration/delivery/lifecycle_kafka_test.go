package delivery

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// pushToEachPartition stores a job with this payload in each partition of the queue play.
func pushToEachPartition(t *testing.T, b *e2e.Kafka, prefix, payload string) (ids []string) {
	t.Helper()
	b.Add(t, b.Queue("play"), b.Partitions)
	client := b.Server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for number := range b.Partitions {
		id := fmt.Sprint(prefix, "-", number)
		record := &kgo.Record{Topic: b.Queue("play"), Partition: number, Value: []byte(e2e.Envelope(id, "play.job", payload))}
		testenv.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
		ids = append(ids, id)
	}
	return ids
}

// jobMembers returns the number of job partitions of each member that has some, by member id.
func jobMembers(t *testing.T, b *e2e.Kafka) map[string]int {
	members := map[string]int{}
	classic, _ := b.Admin.DescribeGroups(t.Context(), b.Group("play"))
	for _, m := range classic[b.Group("play")].Members {
		assigned, isConsumer := m.Assigned.AsConsumer()
		if isConsumer && len(assigned.Topics) == 1 && assigned.Topics[0].Topic == b.Queue("play") {
			members[m.MemberID] = len(assigned.Topics[0].Partitions)
		}
	}
	next, _ := b.Admin.DescribeConsumerGroups(t.Context(), b.Group("play"))
	for _, m := range next[b.Group("play")].Members {
		if n := len(m.Assignment[b.Queue("play")]); n > 0 {
			members[m.MemberID] = n
		}
	}
	return members
}

func TestAReloadStaysInItsKafkaGroupBesideACrashedHost(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, protocol := range []string{"classic", "next"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			b := e2e.NewKafka(t)
			b.Partitions = 2
			l := e2e.NewPlay(t, b, "1")
			l.Edit("session_timeout: 2s", "protocol: "+protocol)
			b.Add(t, b.Queue("play"), b.Partitions)
			survivor, crashed := l.StartPlay(), l.StartPlay()
			var before map[string]int
			e2e.Eventually(t, time.Minute, "both hosts have a partition", func() bool {
				before = jobMembers(t, b)
				return len(before) == 2 && len(survivor.Entries("process.ready")) > 0
			})
			crashed.Kill()
			for i, edit := range [][]string{{"concurrency: 8", "concurrency: 3"}, {"max_attempts: 3", "max_attempts: 4", "protocol:", "window: 500, protocol:"}} {
				l.Edit(edit...)
				survivor.Signal(syscall.SIGHUP)
				e2e.Eventually(t, time.Minute, "the reload", func() bool { return len(survivor.Entries("config.reloaded")) > i })
				pushToEachPartition(t, b, fmt.Sprint("round", i), `{"do":["SUCCESS"]}`)
				e2e.Eventually(t, time.Minute, "a job after the reload", func() bool { return len(l.ReadLedger()) > i })
			}
			if after := jobMembers(t, b); fmt.Sprint(after) != fmt.Sprint(before) {
				t.Errorf("the jobs ran with the members %v, want those from before the crash: %v", after, before)
			}
			survivor.Stop(time.Minute)
		})
	}
}

func TestAReloadToAnotherKafkaGroupLeavesTheOldOne(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewKafka(t)
	l := e2e.NewPlay(t, e2e.LongSessions(b), "1")
	host := l.StartPlay()
	l.AwaitSuccess(time.Minute, pushToEachPartition(t, b, "job", "{}")...)
	l.Edit("group: "+b.Group("play"), "group: "+b.OtherGroup().Group("play"))
	host.Signal(syscall.SIGHUP)
	e2e.Eventually(t, time.Minute, "the new group", func() bool { return len(jobMembers(t, b.OtherGroup())) == 1 })
	if old := jobMembers(t, b); len(old) > 0 {
		t.Errorf("the old group has the members %v", old)
	}
}
