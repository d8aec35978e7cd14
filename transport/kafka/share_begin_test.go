package kafka

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

func TestAShareGroupThatBeganAtTheEndKeepsToThatWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	w := newShared(t, "4000", Options{Start: StartLatest})
	w.push(0, job("before"))
	s, _ := w.openSource(&ear{})
	w.close(s)
	w.push(0, job("a"))
	s, proxy := w.openSource(&ear{})
	w.receive(s, 1)
	crash(proxy)
	w.push(0, job("b"))
	s, _ = w.openSource(&ear{})
	came := map[string]bool{}
	for _, d := range w.receive(s, 2) {
		came[string(d.Body)] = true
	}
	if !came[job("a")] || !came[job("b")] {
		t.Errorf("%v came, want what was published since the first start", came)
	}
}

func TestAShareGroupThatBeganAtTheEndReadsAllOfAPartitionThatIsAdded(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{Start: StartLatest})
	w.push(0, job("before"))
	s, _ := w.openSource(&ear{})
	w.close(s)
	if _, err := w.admin.UpdatePartitions(t.Context(), 2, w.topic); err != nil {
		t.Fatal(err)
	}
	w.pushAnew(1, job("added"))
	s, _ = w.openSource(&ear{})
	if d := w.receive(s, 1)[0]; string(d.Body) != job("added") {
		t.Errorf("%s came, want the job of the partition that was added", d.Body)
	}
}

func TestAShareGroupWithForeignMembersThatBeginsAtTheEndIsWarnedOf(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{Start: StartLatest})
	setGroup(t, w.raw, w.options.Group, groupOffsetReset, "latest")
	foreign := w.server.Client(t, kgo.ShareGroup(w.options.Group), kgo.ConsumeTopics(w.topic))
	eventually(t, "another program's member is in the group", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		foreign.PollFetches(ctx)
		groups, err := w.admin.DescribeShareGroups(t.Context(), w.options.Group)
		return err == nil && len(groups[w.options.Group].Members) == 1
	})
	w.openSource(&ear{})
	if !w.log.has("kafka.share", "members of another program") {
		t.Error("nothing says that jobs may be skipped")
	}
}

func TestANewShareGroupReadsWaitingJobsBeforeTheBrokerAppliesItsConfig(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, job("waiting"))
	top, err := (&Driver{}).topologyOf(core.Binding{Queue: w.topic, Options: w.options})
	if err == nil {
		err = top.configure(t.Context(), w.raw, slog.New(slog.NewTextHandler(t.Output(), nil)))
	}
	if err != nil {
		t.Fatal(err)
	}
	setGroup(t, w.raw, w.options.Group, groupOffsetReset, "latest") // as a lagging broker sees it
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	member := w.server.Client(t, kgo.ShareGroup(w.options.Group), kgo.ConsumeTopics(w.topic))
	for member.PollFetches(ctx).NumRecords() == 0 {
		if ctx.Err() != nil {
			t.Fatal("the waiting job was skipped")
		}
	}
}
