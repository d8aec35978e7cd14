package group

import (
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func TestRestoreValidatesTheCommitAgainstTheLog(t *testing.T) {
	t.Parallel()
	complete := logState{topicID: [16]byte{1}, start: 5, end: 40, epochEnd: math.MaxInt64}
	truncated := func(at int64) logState { l := complete; l.epochEnd = at; return l }
	for name, c := range map[string]struct {
		log      logState
		base     int64
		finished []offsets.Range
		error    string
	}{
		"unchanged":                          {complete, 10, []offsets.Range{{From: 12, To: 20}}, ""},
		"truncated above the finished range": {truncated(20), 10, []offsets.Range{{From: 12, To: 20}}, ""},
		"truncated in the finished range":    {truncated(15), 10, []offsets.Range{{From: 12, To: 15}}, "truncated at offset 15"},
		"truncated below the commit":         {truncated(8), 8, nil, "truncated at offset 8"},
		"shorter than the commit":            {logState{topicID: complete.topicID, end: 7, epochEnd: math.MaxInt64}, 7, nil, "truncated at offset 7"},
		"retention":                          {logState{topicID: complete.topicID, start: 12, end: 40, epochEnd: math.MaxInt64}, 20, nil, "deleted 2 records"},
		"recreated":                          {logState{topicID: [16]byte{2}, start: 3, end: 40, epochEnd: math.MaxInt64}, 3, nil, "recreated"},
	} {
		log := &strings.Builder{}
		p := testPartition(log)
		text, _ := (&offsets.Metadata{TopicID: [16]byte{1}, Owner: [8]byte{9}, DispatchLimit: 14, Finished: []offsets.Range{{From: 12, To: 20}}}).Encode(10)
		p.restore(kadm.Offset{At: 10, LeaderEpoch: 3, Metadata: text}, c.log)
		if p.progress.Base != c.base || !slices.Equal(p.progress.Finished, c.finished) {
			t.Errorf("%s: %+v, want base %d and %v", name, p.progress, c.base, c.finished)
		}
		if logged := loggedError(log, c.error); logged != (c.error != "") {
			t.Errorf("%s: logged %q, want %q", name, log, c.error)
		}
	}
}

func TestRestoreLogsUnusableMetadata(t *testing.T) {
	t.Parallel()
	retrying, _ := (&offsets.Metadata{Retries: offsets.Retries{{Offset: 10, Attempt: 2}, {Offset: 14, Attempt: 3}}}).Encode(10)
	for name, c := range map[string]struct {
		text    string
		end     int64
		error   string
		retries int
	}{
		"intact":            {retrying, 40, "", 2},
		"truncated retry":   {retrying, 12, "truncated at offset 12", 1},
		"newer format":      {"c9:AAAA", 40, "cannot be read", 0},
		"incomplete":        {retrying[:20], 40, "cannot be read", 0},
		"another program's": {"consumer-1-5b2f", 40, "", 0},
		"none":              {"", 40, "", 0},
	} {
		log := &strings.Builder{}
		p := testPartition(log)
		p.restore(kadm.Offset{At: 10, LeaderEpoch: 3, Metadata: c.text}, logState{end: c.end, epochEnd: math.MaxInt64})
		if len(p.retries) != c.retries || loggedError(log, c.error) != (c.error != "") {
			t.Errorf("%s: %d retries, logged %q; want %d and %q", name, len(p.retries), log, c.retries, c.error)
		}
	}
}

func TestRegainingAPartitionCountsNoCrash(t *testing.T) {
	t.Parallel()
	log := logState{end: 40, epochEnd: math.MaxInt64}
	for owner, want := range map[[8]byte]int{{9}: 2, {8}: 3} {
		meta := &offsets.Metadata{Owner: owner, DispatchLimit: 12, Ranges: []offsets.CrashRange{{From: 10, To: 11, N: 2}}, Records: []offsets.CrashRecord{{Offset: 11, N: 2, InFlight: true}}}
		text, _ := meta.Encode(10)
		p := testPartition(io.Discard)
		p.source.id = [8]byte{9}
		p.restore(kadm.Offset{At: 10, Metadata: text}, log)
		if n, exact := p.crashes.RangeCount(10), p.crashes.RecordCount(11); n != want || exact != want {
			t.Errorf("committed by %v: crash counts %d and %d, want %d", owner[0], n, exact, want)
		}
	}
}

func TestRecordsThatAnEarlierAssignmentMayHaveRun(t *testing.T) {
	t.Parallel()
	own, other := [8]byte{9}, [8]byte{8}
	for name, c := range map[string]struct {
		meta offsets.Metadata
		end  int64
		want []int64
	}{
		"new group":      {end: 40},
		"final commit":   {meta: offsets.Metadata{Owner: other}, end: 40, want: []int64{10, 11}},
		"later records":  {meta: offsets.Metadata{Owner: other}, end: 11, want: []int64{10}},
		"regained range": {meta: offsets.Metadata{Owner: own, DispatchLimit: 14}, end: 40, want: []int64{10, 11, 12, 13}},
		"regained record": {
			meta: offsets.Metadata{Owner: own, Records: []offsets.CrashRecord{{Offset: 15, InFlight: true}}}, end: 40, want: []int64{10, 11, 15},
		},
	} {
		text, _ := c.meta.Encode(10)
		p := testPartition(io.Discard)
		p.source.id = own
		p.source.cfg.Binding.Concurrency = 2
		p.restore(kadm.Offset{At: 10, Metadata: text}, logState{end: c.end, epochEnd: math.MaxInt64})
		var got []int64
		for offset := int64(10); offset < 20; offset++ {
			if p.handover.mayHaveRun(offset) {
				got = append(got, offset)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v may have run, want %v", name, got, c.want)
		}
	}
}

// A new group with start: latest would skip the waiting jobs.
func TestOffsetFetchErrorIsNotANewGroup(t *testing.T) {
	t.Parallel()
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	server.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		for _, g := range req.(*kmsg.OffsetFetchRequest).Groups {
			partition := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			partition.Offset, partition.ErrorCode = -1, kerr.UnstableOffsetCommit.Code
			topic := kmsg.NewOffsetFetchResponseGroupTopic()
			topic.Topic, topic.Partitions = "orders", append(topic.Partitions, partition)
			group := kmsg.NewOffsetFetchResponseGroup()
			group.Group, group.Topics = g.Group, append(group.Topics, topic)
			resp.Groups = append(resp.Groups, group)
		}
		return resp, nil, true
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(server.ListenAddrs()...), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	skipped, err := topicsToSkip(t.Context(), new(cluster.Config).AdminOf(client), &queue.Config{Set: topics.Set{Topic: "orders", Group: "g"}, StartLatest: true}, []string{"orders"})
	if !errors.Is(err, kerr.UnstableOffsetCommit) {
		t.Errorf("got %v, %v, want UNSTABLE_OFFSET_COMMIT", skipped, err)
	}
}

func loggedError(log *strings.Builder, text string) bool {
	return strings.Contains(log.String(), "level=ERROR") && strings.Contains(log.String(), text)
}
