package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// applyTopology creates the topics and returns a driver.
func applyTopology(q *testqueue.Queue) *kafka.Driver {
	q.Helper()
	d := q.NewDriver()
	if err := d.ApplyTopology(q.Context(), q.Binding()); err != nil {
		q.Fatal(err)
	}
	return d
}

func TestTopologyOfATemporaryQueue(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	d := applyTopology(q)
	b, remove, err := d.TemporaryQueue(q.Binding(), q.Server.Name(t))
	if err != nil {
		t.Fatal(err)
	}
	await := func(b core.Binding, state transport.ObjectState, n int) {
		testqueue.Eventually(t, fmt.Sprint(n, " topics are ", state), func() bool {
			objects, _ := d.DiffTopology(t.Context(), b)
			return len(slices.DeleteFunc(objects, func(o transport.Object) bool { return o.State != state })) == n
		})
	}
	await(b, transport.ObjectMissing, 6)
	if err := d.ApplyTopology(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	await(b, transport.ObjectOK, 6)
	q.Server.SetTopicConfig(t, b.Queue, "cleanup.policy", "compact")
	await(b, transport.ObjectDifferent, 1)
	if err := remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(b, transport.ObjectMissing, 6)
	await(q.Binding(), transport.ObjectOK, 6)
}

func TestRetryAndDeadLetterTopicsRequireUnlimitedRetention(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 3, kafka.Options{})
	s, _, _ := q.Open()
	q.Close(s)
	set := q.Topics()
	existing, err := q.Admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range set.Retries() {
		if n := len(existing[name].Partitions); n != 3 {
			t.Errorf("%s has %d partitions, want 3 like the job topic", name, n)
		}
	}
	limit, _ := strconv.Atoi(q.Server.TopicConfigs(t, q.Topic)[topics.ConfigMaxBytes])
	for _, name := range append(set.Retries(), set.Dead()) {
		got := q.Server.TopicConfigs(t, name)
		if got[topics.ConfigCleanup] != "delete" || got[topics.ConfigRetentionTime] != "-1" || got[topics.ConfigRetentionBytes] != "-1" ||
			got[topics.ConfigMaxBytes] != strconv.Itoa(limit+topics.HeaderAllowance) {
			t.Errorf("%s has %s %s, %s %s, %s %s, %s %s", name, topics.ConfigCleanup, got[topics.ConfigCleanup], topics.ConfigRetentionTime, got[topics.ConfigRetentionTime],
				topics.ConfigRetentionBytes, got[topics.ConfigRetentionBytes], topics.ConfigMaxBytes, got[topics.ConfigMaxBytes])
		}
	}
	if got := q.Server.TopicConfigs(t, set.DeadState())[topics.ConfigCleanup]; got != "compact" {
		t.Errorf("%s has cleanup.policy %s", set.DeadState(), got)
	}
	for _, name := range []string{set.Due(), set.Dead()} {
		q.Server.SetTopicConfig(t, name, topics.ConfigRetentionTime, "86400000")
		if err := openError(q); !strings.Contains(fmt.Sprint(err), name) || !strings.Contains(fmt.Sprint(err), "retention") {
			t.Errorf("with a retention limit on %s: %v", name, err)
		}
		q.Server.SetTopicConfig(t, name, topics.ConfigRetentionTime, "-1")
	}
}

// openError returns the *core.SetupError with which OpenSource must fail.
func openError(q *testqueue.Queue) error {
	q.Helper()
	d := q.NewDriver()
	s, err := d.OpenSource(q.Context(), q.Binding(), &testqueue.Notices{})
	if err == nil {
		q.Close(s)
	}
	if !setuperr.Is(err) {
		q.Errorf("OpenSource: %v, want a *core.SetupError", err)
	}
	return err
}

func TestDeclarePassiveNamesAMissingTopic(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Declare: kafka.DeclarePassive})
	if err := openError(q); !strings.Contains(fmt.Sprint(err), q.Topics().Dead()+" does not exist") {
		t.Errorf("OpenSource: %v", err)
	}
}

func TestDeclareNoneRequiresOnlyTheJobDueAndStateTopics(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Declare: kafka.DeclareNone})
	if err := openError(q); !strings.Contains(fmt.Sprint(err), q.Topics().Due()+" does not exist: create it, or set kafka.declare: auto") {
		t.Errorf("without the due topic: %v", err)
	}
	publish := func() error {
		d := q.NewDriver()
		port, err := d.OpenPublisher(t.Context(), q.Binding())
		if err == nil {
			err = errors.Join(errors.Join(port.Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("a"))}})...), port.Close(t.Context()))
		}
		return err
	}
	if err := publish(); err != nil {
		t.Errorf("publish with only the job topic: %v", err)
	}
	q.Server.AddTopic(t, q.Topics().Due(), 1)
	if err := openError(q); !strings.Contains(fmt.Sprint(err), q.Topics().State()+" does not exist") {
		t.Errorf("without the state topic: %v", err)
	}
	q.Server.AddTopic(t, q.Topics().State(), 1)
	s, _, _ := q.Open() // the other topics are optional
	q.Done(s, q.Receive(s, 1)...)
	q.Topic += "-other"
	if err := publish(); !setuperr.Is(err) || !strings.Contains(fmt.Sprint(err), q.Topic+" does not exist") {
		t.Errorf("publish to a missing topic: %v", err)
	}
	if err := openError(q); !strings.Contains(fmt.Sprint(err), q.Topic+" does not exist") {
		t.Errorf("without the job topic: %v", err)
	}
}

func TestInvalidTopicNameIsASetupError(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Server.AddTopic(t, q.Topic+"_x", 1)
	for name, queue := range map[string]string{"name collision": q.Topic + ".x", "a path": ".."} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := q.Binding()
			b.Queue = queue
			d := q.NewDriver()
			_, err := d.OpenSource(t.Context(), b, &testqueue.Notices{})
			_, published := d.OpenPublisher(t.Context(), b)
			for _, err := range []error{err, published} {
				if !setuperr.Is(err) || !strings.Contains(err.Error(), queue) || !strings.Contains(err.Error(), "choose another") {
					t.Errorf("the error is %v, want one that says to choose another queue", err)
				}
			}
		})
	}
}

func TestPublishNamesAMissingTopic(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Declare: kafka.DeclareNone})
	d := q.NewDriver()
	p, err := d.OpenPublisher(t.Context(), q.Binding())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(context.Background())
	errs := p.Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("a"))}, {Body: []byte(testqueue.Job("b")), Delay: time.Millisecond}})
	if len(errs) != 2 || errs[0] != nil || errs[1] == nil || !strings.Contains(errs[1].Error(), "topic "+q.Topics().Due()+" does not exist: create it") {
		t.Errorf("publish: %v, want an error about the missing due topic", errs)
	}
}
