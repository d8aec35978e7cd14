package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

const (
	metadataInterval = 3 * time.Second
	// A search for new topics is costly on a large cluster. These are the rounds between two.
	findTiersEvery = 10
	// findMatchesEvery applies once the pattern has a match. Until then, every round searches.
	findMatchesEvery = 3
)

// topicWatch polls topic metadata for changes that the client does not report or act on: job topics
// that appear, disappear or have no leader, added partitions, recreated topics, and tier topics that
// another process has created.
type topicWatch struct {
	*Source
	// partitions has the partition count of each subscribed job topic. It is 0 for one that this source has
	// just created.
	partitions map[string]int
	retries    []string // the subscribed retry topics
	ids        map[string]kadm.TopicID
}

// watchTopics runs a topicWatch until the source closes.
func (s *Source) watchTopics(info topics.Info) {
	w := &topicWatch{Source: s, partitions: maps.Clone(info.Partitions), retries: slices.Clone(info.Retries), ids: map[string]kadm.TopicID{}}
	for round := 1; round == 1 || wait.Sleep(s.ctx, metadataInterval); round++ {
		existing, err := w.describe(round)
		if err != nil {
			continue // health.Member reports unreachable brokers
		}
		s.health.Report(health.Topic, s.cfg.CheckJobTopics(existing))
		w.resubscribeRecreated(existing)
		w.followJobTopics(existing)
		w.followTiers(existing)
	}
}

// describe describes the known topics, and in some rounds searches for more.
func (w *topicWatch) describe(round int) (kadm.TopicDetails, error) {
	names := append(w.cfg.Named(), w.retries...)
	findsMatches := w.cfg.Pattern != nil && (len(w.partitions) == 0 || round%findMatchesEvery == 0)
	if findsMatches || round%findTiersEvery == 0 {
		return w.cfg.Find(w.ctx, w.adm, names, topics.Periodic())
	}
	if w.cfg.Pattern != nil {
		names = slices.AppendSeq(names, maps.Keys(w.partitions))
	}
	ctx, cancel := cluster.WithTimeout(w.ctx)
	defer cancel()
	return w.adm.DescribeTopics(ctx, names...)
}

// followJobTopics subscribes to the job topics that exist, and to no others.
func (w *topicWatch) followJobTopics(existing kadm.TopicDetails) {
	names := w.cfg.JobTopics(existing)
	for name := range w.partitions {
		if !slices.Contains(names, name) {
			w.log.Warn("kafka.topic", "topic", name, "warning", "the topic is gone: it is read again if it returns")
			delete(w.partitions, name)
			delete(w.ids, name)
			w.jobClient.PurgeTopicsFromConsuming(name)
		}
	}
	grown := false
	for _, name := range names {
		known, subscribed := w.partitions[name]
		w.partitions[name] = max(known, len(existing[name].Partitions))
		hasNewPartitions := known > 0 && w.partitions[name] > known
		grown = grown || hasNewPartitions
		if !subscribed {
			w.log.Info("kafka.topic_added", "topic", name)
			w.jobClient.AddConsumeTopics(name)
		}
	}
	if grown {
		w.forceRebalance()
	}
}

func (w *topicWatch) followTiers(existing kadm.TopicDetails) {
	for _, name := range w.cfg.RetriesIn(existing) {
		if !slices.Contains(w.retries, name) {
			w.retries = append(w.retries, name)
			w.retryMember.client.AddConsumeTopics(name)
		}
	}
}

// forceRebalance gets added partitions assigned. Clients refresh metadata only every five minutes,
// and the group leader, which may be a retry member, watches only its own topics.
func (s *Source) forceRebalance() {
	s.jobClient.ForceMetadataRefresh()
	for _, m := range s.members() {
		m.client.ForceMetadataRefresh()
		m.client.ForceRebalance()
	}
}

// resubscribeRecreated subscribes again to topics whose id has changed.
func (w *topicWatch) resubscribeRecreated(existing kadm.TopicDetails) {
	for name, detail := range existing {
		if detail.Err != nil || !w.cfg.Consumes(name) {
			continue
		}
		old, seen := w.ids[name]
		w.ids[name] = detail.ID
		if !seen || old == detail.ID {
			continue
		}
		w.log.Error("kafka.offset", "topic", name, "error", "the topic was deleted and recreated: consuming from its start")
		client := w.retryMember.client
		if w.cfg.IsJobTopic(name) {
			client = w.jobClient
		}
		client.PurgeTopicsFromConsuming(name)
		client.AddConsumeTopics(name)
	}
}
