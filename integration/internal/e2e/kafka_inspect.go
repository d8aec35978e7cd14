package e2e

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

// AllTopics lists the server's topics.
func (b *Kafka) AllTopics(t *testing.T) kadm.TopicDetails {
	t.Helper()
	all, err := b.Admin.ListTopics(t.Context())
	if err != nil {
		t.Fatalf("list topics: %v", err)
	}
	return all
}

// retry repeats a request while it fails with a retriable error, such as a missing leader.
func (b *Kafka) retry(t *testing.T, what string, request func() error) {
	t.Helper()
	Eventually(t, time.Minute, what, func() bool {
		err := request()
		if err != nil && !kerr.IsRetriable(err) && !kgo.IsRetryableBrokerErr(err) {
			t.Fatalf("%s: %v", what, err)
		}
		return err == nil
	})
}

// committed returns the committed offsets of the queue's group.
func (b *Kafka) committed(t *testing.T, queue string) kadm.OffsetResponses {
	t.Helper()
	var commits kadm.OffsetResponses
	group := b.Group(queue)
	if b.share {
		group = b.Queue(queue) + "." + group + ".retry"
	}
	b.retry(t, "read the commits of group "+group, func() (err error) {
		commits, err = b.Admin.FetchOffsets(t.Context(), group)
		return err
	})
	return commits
}

// Topics lists a queue's topics in the order in which jobs pass them: jobs, tiers, due.
func (b *Kafka) Topics(t *testing.T, queue string) []string {
	t.Helper()
	all := b.AllTopics(t)
	var names []string
	for _, name := range all.Names() {
		if strings.HasPrefix(name, b.Queue(queue)+"."+b.Group(queue)+".retry.") && !strings.HasSuffix(name, ".state") {
			names = append(names, name)
		}
	}
	due := b.Queue(queue) + "." + b.Group(queue) + ".retry.due"
	if at := slices.Index(names, due); at >= 0 {
		names = append(slices.Delete(names, at, at+1), due)
	}
	if all.Has(b.Queue(queue)) {
		names = slices.Insert(names, 0, b.Queue(queue))
	}
	return names
}

// Waiting returns the records from the group's committed offsets on, including finished records
// above them.
func (b *Kafka) Waiting(t *testing.T, queue, topic string) []*kgo.Record {
	t.Helper()
	commits := b.committed(t, queue)
	var shared testkafka.ShareState
	if b.share && topic == b.Queue(queue) {
		shared = b.Server.ShareState(t, b.Group(queue), topic)
	}
	return slices.DeleteFunc(b.Server.Records(t, topic), func(r *kgo.Record) bool {
		at, known := commits.Lookup(topic, r.Partition)
		isCommitted := known && r.Offset < at.At
		return isCommitted || shared.Has(r)
	})
}

// Contents reads the topics in the order in which jobs pass them. A due job counts as ready in any
// topic.
func (b *Kafka) Contents(t *testing.T, queue string) Contents {
	t.Helper()
	var h Contents
	for _, topic := range b.Topics(t, queue) {
		for _, r := range b.Waiting(t, queue, topic) {
			if due := Header(r, "x-job-due"); Number(due) > time.Now().UnixMilli() {
				h.Delayed = append(h.Delayed, IDOf(string(r.Value)))
			} else {
				h.Ready = append(h.Ready, IDOf(string(r.Value)))
			}
		}
	}
	if b.sink != nil {
		h.Dead = b.sink.Contents(t, b.Queue(queue)).Dead
	}
	for _, dead := range b.DeadLetters(t, queue) {
		h.Dead = append(h.Dead, dead.ID)
	}
	return h
}

// Header returns the value of a record header, or "" if it is absent.
func Header(r *kgo.Record, header string) string {
	for _, h := range r.Headers {
		if h.Key == header {
			return string(h.Value)
		}
	}
	return ""
}

// Number parses a decimal number; it returns 0 for other text.
func Number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// marked returns a test for whether an offset of the dead-letter topic was replayed or purged. In
// the state topic, key 0 holds a low watermark and the other keys hold bitmaps of 8192 offsets.
func (b *Kafka) marked(t *testing.T, queue string) func(offset int64) bool {
	t.Helper()
	const header, block = 1 + 16 + 4, 8192
	latest := map[string][]byte{}
	if state := b.DeadTopic(queue) + ".state"; b.AllTopics(t).Has(state) {
		for _, r := range b.Server.Records(t, state) {
			latest[string(r.Key)] = r.Value
		}
	}
	return func(offset int64) bool {
		if low := latest["0"]; len(low) == header+8 && offset < int64(binary.BigEndian.Uint64(low[header:])) {
			return true
		}
		bits, at := latest[fmt.Sprintf("0/%d", offset/block)], offset%block
		return len(bits) == header+block/8 && bits[header+at/8]>>(at%8)&1 == 1
	}
}

// DeadLetters implements Broker.
func (b *Kafka) DeadLetters(t *testing.T, queue string) []DeadLetter {
	t.Helper()
	if !b.AllTopics(t).Has(b.DeadTopic(queue)) {
		return nil
	}
	marked := b.marked(t, queue)
	var found []DeadLetter
	for _, r := range b.Server.Records(t, b.DeadTopic(queue)) {
		if marked(r.Offset) {
			continue
		}
		found = append(found, DeadLetter{
			IDOf(string(r.Value)), Header(r, "x-job-reason"), Header(r, "x-job-error"), strings.TrimSuffix(Header(r, "x-job-queue"), b.mark),
			Header(r, "x-job-process"), Header(r, "x-job-transport"), Number(Header(r, "x-job-at")), string(r.Value),
		})
	}
	return found
}

// lag is how many records of the topics the group has not committed.
func (b *Kafka) lag(t *testing.T, queue string, topics ...string) int {
	t.Helper()
	if len(topics) == 0 {
		return 0
	}
	// The commits are read before the end offsets, so that a job that moves meanwhile is counted.
	commits := b.committed(t, queue)
	var ends kadm.ListedOffsets
	b.retry(t, "list end offsets", func() (err error) {
		ends, err = b.Admin.ListEndOffsets(t.Context(), topics...)
		return cmp.Or(err, ends.Error())
	})
	lag := int64(0)
	ends.Each(func(end kadm.ListedOffset) {
		lag += end.Offset
		if at, known := commits.Lookup(end.Topic, end.Partition); known {
			lag -= at.At
		}
	})
	return int(lag)
}

func (b *Kafka) empty(t *testing.T, queue string, _ func() int) func() bool {
	return func() bool {
		topics := b.Topics(t, queue)
		if b.share && len(topics) > 0 && topics[0] == b.Queue(queue) { // a share group has no committed offsets
			return len(b.Waiting(t, queue, topics[0])) == 0 && b.lag(t, queue, topics[1:]...) == 0
		}
		return b.lag(t, queue, topics...) == 0
	}
}

// Counts implements Broker.
func (b *Kafka) Counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	for _, topic := range b.Topics(t, queue) {
		if topic == b.DueTopic(queue) { // transaction markers also take offsets there
			ready += len(b.Waiting(t, queue, topic))
		} else {
			ready += b.lag(t, queue, topic)
		}
	}
	return ready, len(b.DeadLetters(t, queue))
}
