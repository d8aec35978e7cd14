package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func openAs(t *testing.T, s *testkafka.Secured, user string, acls ...testkafka.ACL) *kafka.Driver {
	t.Helper()
	s.AddUser(t, user, "secret")
	s.Allow(t, user, acls...)
	return openDriver(t, testkafka.URL("kafka", s.SASL, user, "secret", "sasl=scram-sha-256"), nil)
}

// closedStateTopic checks that a group whose offsets have expired does not pass for a new one while its user may not
// read their copy. With start: latest, a new group would skip the waiting job.
func closedStateTopic(t *testing.T, s *testkafka.Secured) {
	const topic, group = "expired-orders", "expired"
	super, b := openDriver(t, "kafka://"+s.Addr, nil), bindingOf(topic, group)
	testenv.Must(t, errors.Join(publish(t.Context(), super, b, 0), consume(t.Context(), super, b), publish(t.Context(), super, b, 0)))
	d := openAs(t, s, group,
		testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpRead}, Topics: []string{topic, topic + "." + group + ".dead*"}, Groups: []string{group}},
		testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpWrite, kadm.OpDescribeConfigs}, Topics: []string{topic + "*"}})
	if stats, err := d.Inspect(t.Context(), b); err != nil || stats.Ready == nil || *stats.Ready != 1 {
		t.Errorf("with the group's offsets: %+v, %v", stats, err)
	}

	deleted, err := s.Admin(t).DeleteGroup(t.Context(), group)
	testenv.Must(t, errors.Join(err, deleted.Err))
	if stats, err := d.Inspect(t.Context(), b); err != nil || stats.Ready != nil {
		t.Errorf("without the offsets, want an unknown count: %+v, %v", stats, err)
	}
	options := b.Options.(kafka.Options)
	options.Start = kafka.StartLatest
	b.Options = options
	source, err := d.OpenSource(t.Context(), b, &testqueue.Notices{})
	if err == nil {
		testenv.Must(t, source.Close(t.Context()))
	}
	if !setuperr.Is(err) || !strings.Contains(err.Error(), "READ permission") {
		t.Errorf("a worker without the permission: %v", err)
	}

	s.Allow(t, group, testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpRead}, Topics: []string{topic + ".*"}})
	source, err = d.OpenSource(t.Context(), b, &testqueue.Notices{})
	testenv.Must(t, err)
	defer source.Close(t.Context())
	sourcetest.Receive(t, source, 1, testqueue.Timeout)
}

// namedPermissions takes one permission from a user who has all others.
func namedPermissions(t *testing.T, s *testkafka.Secured) {
	super := openDriver(t, "kafka://"+s.Addr, nil)
	const describe, configs, read, write = kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpRead, kadm.OpWrite
	for i, test := range []struct {
		role     string
		onTopics []kadm.ACLOperation
		want     string
	}{
		{"publisher", []kadm.ACLOperation{configs}, "the DESCRIBE permission on the topic"},
		{"publisher", []kadm.ACLOperation{write}, "the DESCRIBE_CONFIGS permission on the topic"},
		{"publisher", []kadm.ACLOperation{describe, configs}, "grant it WRITE"},
		{"consumer", []kadm.ACLOperation{write, configs}, "the READ permission on the topic"},
		{"replayer", []kadm.ACLOperation{read, write, configs}, "the WRITE permission on the transactional id"},
	} {
		name := fmt.Sprint("named-", i)
		b := bindingOf(name, name)
		testenv.Must(t, super.ApplyTopology(t.Context(), b))
		d := openAs(t, s, name, testkafka.ACL{Operations: test.onTopics, Topics: []string{name + "*"}},
			testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: []string{"unrelated"}, Groups: []string{name + "*"}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := roles(super)[test.role](ctx, d, b)
		cancel()
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("a %s with %v: %v, want %q", test.role, test.onTopics, err, test.want)
		}
	}
}
