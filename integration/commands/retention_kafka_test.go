package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestStatusNamesTheGroupThatKeepsOldRecords(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newKafkaLab(t, e2e.NewKafka(t), "classic")
	l.Expect("topology apply", 0)
	old := &kgo.Record{Topic: l.queue, Value: []byte(e2e.Envelope("old", "play.job", "{}")), Timestamp: time.Now().AddDate(0, -1, 0)}
	l.log.Server.Produce(t, old)
	theirs, start := "theirs-"+l.queue, kadm.Offsets{}
	start.AddOffset(l.queue, old.Partition, 0, -1)
	e2e.Eventually(t, time.Minute, "their commit", func() bool { return l.log.Admin.CommitAllOffsets(t.Context(), theirs, start) == nil })
	host := l.StartPlay()
	l.AwaitSuccess(time.Minute, "old")
	e2e.Eventually(t, time.Minute, "the problem", func() bool { return strings.Contains(problemsOf(l.Lab), "group "+theirs+" has not finished") })

	host.Stop(time.Minute)
	_, err := l.log.Admin.DeleteGroup(t.Context(), theirs)
	testenv.Must(t, err)
	l.StartPlay()
	e2e.Eventually(t, time.Minute, "the record is deleted", func() bool {
		starts, _ := l.log.Admin.ListStartOffsets(t.Context(), l.queue)
		return starts[l.queue][old.Partition].Offset == 1
	})
	l.wantProblem("default retention", false)
}
