package upgrade

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func onKafka(t *testing.T, releases []string, test func(t *testing.T, u *upgrade, kafka *e2e.Kafka)) {
	matrix{releases: releases, brokers: []string{"Kafka"}}.run(t, func(t *testing.T, u *upgrade) {
		u.Edit("session_timeout: 2s", "session_timeout: 30s") // A rebalance would repeat jobs.
		test(t, u, u.Broker.(*e2e.Kafka))
	})
}

// After a week without a worker, Kafka has forgotten the group's offsets, and the records are older than its default retention.
func TestAnIdleGroupResumesFromItsOldStateTopicAndDeletesFinishedRecords(t *testing.T) {
	t.Parallel()
	onKafka(t, andRecent(), func(t *testing.T, u *upgrade, kafka *e2e.Kafka) {
		var finished, waiting []string
		u.restore("idle-group", notes{"finished": &finished, "waiting": &waiting}, func(old e2e.CLI) {
			finished = strings.Fields(old.Publish("--count=8"))
			runUntilEmpty(old)
			waiting = strings.Fields(old.Publish("--count=4"))
			u.resumeAt = time.Now().Add(8 * 24 * time.Hour)
		})
		deleted, err := kafka.Admin.DeleteGroup(t.Context(), kafka.Group("play"))
		testenv.Must(t, err)
		testenv.Must(t, deleted.Err)

		u.Work()
		u.AwaitSuccess(limit, waiting...)
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), slices.Concat(finished, waiting))
		// A worker deletes records only from a topic whose retention has the mark.
		e2e.Eventually(t, limit, "the finished records are deleted", func() bool {
			starts, err := kafka.Admin.ListStartOffsets(t.Context(), kafka.Queue("play"))
			testenv.Must(t, err)
			var gone int64
			for _, start := range starts[kafka.Queue("play")] {
				gone += start.Offset
			}
			return gone >= int64(len(finished))
		})
	})
}

// The attempt and due time of such a retry are in the commit metadata, and its checkpoint is in the state topic.
func TestAnOldRetryInPlaceKeepsItsTimeItsCheckpointAndItsOrder(t *testing.T) {
	t.Parallel()
	onKafka(t, andRecent(), func(t *testing.T, u *upgrade, _ *e2e.Kafka) {
		u.Extend("retry_order: strict")
		u.Edit("base_delay: 100ms", "base_delay: "+delay.String())
		var first, behind string
		var due time.Time
		u.restore("retry-in-place", notes{"first": &first, "behind": &behind, "due": &due}, func(old e2e.CLI) {
			first = old.Publish("--meta=partitionKey=k", `--payload={"import":{"rows":8,"fail":[3]}}`)
			behind = old.Publish("--meta=partitionKey=k")
			host := old.Work()
			e2e.AwaitLog(t, limit, host, "job.retry")
			host.Stop(limit)
			due = old.Imported(first)[0].At.Add(delay).UTC()
			u.resumeAt = due.Add(-delayLeft)
		})
		u.Work()
		u.AwaitSuccess(time.Minute, first, behind)
		wantRunsInOrder(u.CLI, []string{first, behind})
		u.WantEachRowOnce(first)
		retry := u.ReadLedger()[0]
		if retry.Attempt != 2 || retry.Start < due.UnixMilli() {
			t.Errorf("attempt %d has started at %d, want attempt 2 from %d on", retry.Attempt, retry.Start, due.UnixMilli())
		}
	})
}
