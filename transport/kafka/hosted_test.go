package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func ordersBinding() core.Binding {
	return core.Binding{Process: "g", Queue: "orders", Logger: slog.New(slog.DiscardHandler)}
}

func driverAt(t *testing.T, url string, o kafka.Options) *kafka.Driver {
	t.Helper()
	d, err := kafka.Open(url, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close(context.Background()) })
	return d
}

// publishOne publishes a compressible job.
func publishOne(ctx context.Context, d *kafka.Driver, b core.Binding) error {
	port, err := d.OpenPublisher(ctx, b)
	if err != nil {
		return err
	}
	errs := port.Publish(ctx, []core.Message{{Body: []byte(testqueue.Job(strings.Repeat("x", 1000)))}})
	return errors.Join(append(errs, port.Close(ctx))...)
}

// rejectConfig imitates a topic policy that forbids a config with a value prefix.
func rejectConfig(server *kfake.Cluster, forbidden string) {
	server.ControlKey(kmsg.CreateTopics.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		response := r.ResponseKind().(*kmsg.CreateTopicsResponse)
		for _, topic := range r.(*kmsg.CreateTopicsRequest).Topics {
			for _, config := range topic.Configs {
				if strings.HasPrefix(config.Name+"="+*config.Value, forbidden) {
					response.Topics = append(response.Topics, kmsg.CreateTopicsResponseTopic{Topic: topic.Topic, ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: &forbidden})
				}
			}
		}
		return response, nil, len(response.Topics) > 0
	})
}

func TestTopicsAreCreatedWithoutRejectedTuning(t *testing.T) {
	t.Parallel()
	for forbidden, required := range map[string]bool{"segment.bytes": false, "min.cleanable": false, "max.message.bytes=11": false, "retention.ms": true} {
		t.Run(forbidden, func(t *testing.T) {
			t.Parallel()
			server := fakeCluster(t)
			rejectConfig(server, forbidden)
			err := publishOne(t.Context(), driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{}), ordersBinding())
			if (err != nil) != required || (required && (!setuperr.Is(err) || !strings.Contains(err.Error(), forbidden))) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestTopicsAreCreatedWithAWarningWhereMinInSyncReplicasIsFixed(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t)
	rejectConfig(server, "min.insync.replicas")
	var log testqueue.Log
	b := ordersBinding()
	b.Logger = slog.New(slog.NewTextHandler(&log, nil))
	err := publishOne(t.Context(), driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{}), b)
	if err != nil || !log.Has("WARN", "refuses min.insync.replicas") {
		t.Errorf("got %v and the log %s", err, &log)
	}
}

func TestRequestsFitTheLimitOfEventHubs(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t)
	rejectConfig(server, "max.message.bytes=11")
	server.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if size := len(r.AppendTo(nil)); size > 1_046_528 {
			t.Errorf("a request has %d bytes", size)
		}
		return nil, nil, false
	})
	d := driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{Partitions: 8, Compression: "none"})
	port, err := d.OpenPublisher(t.Context(), ordersBinding())
	if err != nil {
		t.Fatal(err)
	}
	batch := make([]core.Message, 80)
	for i := range batch {
		batch[i].Body = make([]byte, 100_000)
	}
	errs := port.Publish(t.Context(), batch)
	if err := errors.Join(append(errs, port.Close(t.Context()))...); err != nil {
		t.Error(err)
	}
}

func TestRefusedCommitMetadataIsShortened(t *testing.T) {
	t.Parallel()
	const limit, jobs = 60, 200
	server := fakeCluster(t)
	var refused, shortened atomic.Bool
	server.ControlKey(kmsg.OffsetCommit.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		response := r.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, topic := range r.(*kmsg.OffsetCommitRequest).Topics {
			if len(*topic.Partitions[0].Metadata) > limit {
				partitions := []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.OffsetMetadataTooLarge.Code}}
				response.Topics = append(response.Topics, kmsg.OffsetCommitResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: partitions})
				refused.Store(true)
				return response, nil, true
			}
		}
		shortened.Store(refused.Load())
		return nil, nil, false
	})
	d := driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{Partitions: 1})
	b := ordersBinding()
	b.Concurrency = jobs
	port, err := d.OpenPublisher(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close(t.Context())
	for _, body := range testqueue.Jobs(jobs) {
		if errs := port.Publish(t.Context(), []core.Message{{Body: []byte(body)}}); errs != nil {
			t.Fatal(errs)
		}
	}
	s, err := d.OpenSource(t.Context(), b, &testqueue.Notices{})
	if err != nil {
		t.Fatal(err)
	}
	q := &testqueue.Queue{T: t}
	defer q.Close(s)
	var scattered []*core.Delivery
	for i, delivery := range q.Receive(s, jobs) {
		if i%2 == 1 {
			scattered = append(scattered, delivery)
		}
	}
	q.Settle(s, testqueue.AllDone(scattered...)...)
	testqueue.Eventually(t, "a commit follows the refused one", shortened.Load)
}

// codecHook records the compression of the last produced batch.
type codecHook chan uint8

func (h codecHook) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	h <- m.CompressionType
}

func TestClientOptionsSASLAndCompression(t *testing.T) {
	t.Parallel()
	addr, codecs := fake(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p")), make(codecHook, 10)
	d, err := kafka.NewFromOptions([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.WithHooks(codecs),
		kgo.TransactionalID("ignored"), kgo.RequiredAcks(kgo.NoAck()), kgo.ConsumerGroup("ignored"),
	}, kafka.Options{SASL: plain.Auth{User: "u", Pass: "p"}.AsMechanism()})
	if err != nil {
		t.Fatal(err)
	}
	b := ordersBinding()
	for want, name := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		b.Options = kafka.Options{Compression: name}
		if err := publishOne(t.Context(), d, b); err != nil {
			t.Fatal(err)
		}
		if got := <-codecs; int(got) != want {
			t.Errorf("%s: produced with codec %d", name, got)
		}
	}
	b.Queue = ""
	if err := publishOne(t.Context(), d, b); !setuperr.Is(err) {
		t.Errorf("without a queue: %v", err)
	}
}

func TestOAuthTokenSources(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	d, b := driverAt(t, "kafka://127.0.0.1", kafka.Options{}), ordersBinding()
	for _, c := range []struct {
		content string
		source  kafka.OAuth
		want    string // in the login message or the error
	}{
		{"first\n", kafka.OAuth{TokenFile: file}, "auth=Bearer first\x01"},
		{"rotated", kafka.OAuth{TokenFile: file, Extensions: map[string]string{"pool": "p"}}, "auth=Bearer rotated\x01pool=p"},
		{"printed\n", kafka.OAuth{TokenCommand: []string{"cat", file}}, "auth=Bearer printed\x01"},
		{"token: canary", kafka.OAuth{TokenFile: file}, "auth=Bearer rotated\x01"},
		{"token: canary", kafka.OAuth{TokenCommand: []string{"head", file}}, "token_command: it must yield one token"},
		{"", kafka.OAuth{TokenFile: file + "-missing"}, "no such file"},
		{"", kafka.OAuth{TokenCommand: []string{"false", "canary"}}, "token_command: run false: exit status 1"},
	} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		b.Options = kafka.Options{OAuth: c.source}
		_, login, err := d.ConfigOf(t, b).Cluster.SASL.Authenticate(t.Context(), "")
		if got := fmt.Sprint(string(login), err); !strings.Contains(got, c.want) || strings.Contains(got, "canary") {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
