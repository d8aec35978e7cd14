package cluster

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func adminOn(t *testing.T, server *kfake.Cluster, opts ...kgo.Opt) *Admin {
	t.Helper()
	adm, err := (&Config{Custom: append(opts, kgo.SeedBrokers(server.ListenAddrs()...))}).OpenAdmin()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(adm.Close)
	return adm
}

func clusterWith(t *testing.T, names ...string) *kfake.Cluster {
	server := kfake.MustCluster(kfake.NumBrokers(2), kfake.SeedTopics(3, names...))
	t.Cleanup(server.Close)
	return server
}

// countListings counts the Metadata requests for all topics.
func countListings(server *kfake.Cluster) *atomic.Int64 {
	var n atomic.Int64
	server.ControlKey(kmsg.Metadata.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if r.(*kmsg.MetadataRequest).Topics == nil {
			n.Add(1)
		}
		return nil, nil, false
	})
	return &n
}

func TestOffsetsOfMissingTopicsAreListedWithoutListingAllTopics(t *testing.T) {
	t.Parallel()
	server := clusterWith(t, "orders")
	adm := adminOn(t, server)
	listings := countListings(server)
	for _, list := range []offsetLister{adm.ListStartOffsets, adm.ListEndOffsets, adm.ListCommittedOffsets} {
		missing, err := list(t.Context(), "missing")
		if err != nil || !errors.Is(missing.Error(), kerr.UnknownTopicOrPartition) {
			t.Errorf("a missing topic gave %v, %v", missing, err)
		}
		none, err := list(t.Context())
		if err != nil || len(none) != 0 {
			t.Errorf("no topics gave %v, %v", none, err)
		}
		some, err := list(t.Context(), "missing", "orders")
		if err != nil || len(some["orders"]) != 3 || some["missing"][-1].Err == nil {
			t.Errorf("one topic of two gave %v, %v", some, err)
		}
	}
	if n := listings.Load(); n != 0 {
		t.Errorf("all topics were listed %d times", n)
	}
}

func TestTopicsWithPrefix(t *testing.T) {
	t.Parallel()
	want := []string{"q.1", "q.1-", "q.10", "q.2", "q.due"}
	for name, test := range map[string]struct {
		others   []string
		versions *kversion.Versions
		empty    bool // the broker answers a search without any topic
		listings int64
	}{
		"between other topics":     {others: []string{"a", "q", "q0", "z"}, versions: kversion.Stable()},
		"after all other topics":   {others: []string{"a"}, versions: kversion.Stable()},
		"Kafka 3.7":                {others: []string{"a", "z"}, versions: kversion.V3_7_0(), listings: 1},
		"a search that is ignored": {versions: kversion.Stable(), empty: true, listings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := clusterWith(t, slices.Concat(want, test.others)...)
			server.ControlKey(kmsg.DescribeTopicPartitions.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
				server.KeepControl()
				return r.ResponseKind(), nil, test.empty
			})
			listings, adm := countListings(server), adminOn(t, server, kgo.MaxVersions(test.versions))
			known, err := adm.DescribeTopics(t.Context(), "q.due", "q.missing", "a")
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				got, err := adm.TopicsWithPrefix(t.Context(), "q.", known, time.Hour)
				slices.Sort(got)
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("got %v, %v, want %v", got, err, want)
				}
			}
			if listings.Load() != test.listings {
				t.Errorf("all topics were listed %d times, want %d", listings.Load(), test.listings)
			}
		})
	}
}

func TestSharedClientSeesANewTopicAtOnce(t *testing.T) {
	t.Parallel()
	server := clusterWith(t, "old")
	adm := adminOn(t, server)
	for _, exists := range []bool{false, true} {
		all, listErr := adm.AllTopics(t.Context(), 0)
		described, err := adm.DescribeTopics(t.Context(), "new")
		if listErr != nil || err != nil || described.Has("new") != exists || slices.Contains(all, "new") != exists {
			t.Fatalf("exists=%t: got %v, %v and %v, %v", exists, all, listErr, described, err)
		}
		adminOn(t, server).CreateTopic(t.Context(), 1, 1, nil, "new")
	}
}

func TestReaderSkipsRecordsThatWereDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	const total, deleted = 2*maxRecordsPerRead + 50, 10
	adm := adminOn(t, clusterWith(t, "q"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for range total + 5 { // the last ones are beyond the reader's range
		records = append(records, &kgo.Record{Topic: "q", Partition: 1})
	}
	if err := adm.Raw.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	reader := adm.NewReader("q", map[int32]int64{0: 0, 1: 0}, map[int32]int64{1: total})
	if _, err := adm.DeleteRecords(t.Context(), kadm.Offsets{"q": {1: {Topic: "q", Partition: 1, At: deleted}}}); err != nil {
		t.Fatal(err)
	}
	next := int64(deleted)
	for len(reader.Next) > 0 {
		records, err := reader.Read(t.Context())
		if err != nil || len(records) > maxRecordsPerRead {
			t.Fatalf("got %d records, %v", len(records), err)
		}
		for _, r := range records {
			if r.Offset != next {
				t.Fatalf("got offset %d, want %d", r.Offset, next)
			}
			next++
		}
	}
	if next != total {
		t.Errorf("read up to %d, want %d", next, total)
	}
}
