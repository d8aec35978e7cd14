package kafka_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func bindingOf(topic, group string) core.Binding {
	return core.Binding{
		Process: group, Queue: topic, Concurrency: 4, Logger: slog.New(slog.DiscardHandler),
		Options: kafka.Options{Group: group, DelayTiers: []time.Duration{time.Second}},
	}
}

func inShareMode(b core.Binding) core.Binding {
	o := b.Options.(kafka.Options)
	o.Mode = kafka.ModeShare
	b.Options = o
	return b
}

func openDriver(t *testing.T, url string, trust *tls.Config) *kafka.Driver {
	t.Helper()
	d, err := kafka.Open(url, kafka.Options{TLS: trust})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close(context.Background()) })
	return d
}

func trusting(t *testing.T, ca *testcert.CA) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
}

// publish stores one job, to be run after delay.
func publish(ctx context.Context, d *kafka.Driver, b core.Binding, delay time.Duration) error {
	port, err := d.OpenPublisher(ctx, b)
	if err != nil {
		return err
	}
	job, err := core.NewJob("x", nil)
	if err != nil {
		return err
	}
	errs := port.Publish(ctx, []core.Message{{Body: job.Append(nil), ID: job.ID, Type: job.Type, Delay: delay}})
	return errors.Join(errors.Join(errs...), port.Close(ctx))
}

// consume runs one job: a retry first, then a dead letter.
func consume(ctx context.Context, d *kafka.Driver, b core.Binding) (err error) {
	source, err := d.OpenSource(ctx, b, &testqueue.Notices{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close(context.WithoutCancel(ctx))) }()
	for _, verdict := range []core.Verdict{core.VerdictRetry, core.VerdictDead} {
		ds, err := source.Receive(ctx, 1)
		if err != nil {
			return err
		}
		if len(ds) == 0 {
			return errors.New("no job was received")
		}
		settled := make(chan error, 1)
		source.Settle([]core.Settlement{{
			D: ds[0], Verdict: verdict, Next: ds[0].Body, Delay: 10 * time.Millisecond,
			Dead: &core.DeadRecord{Raw: ds[0].Body, Reason: "failed", At: time.Now()},
		}}, func(_ int, err error) { settled <- err })
		if err := <-settled; err != nil {
			return err
		}
	}
	return nil
}

func TestAuthenticationAndACLs(t *testing.T) {
	t.Parallel()
	s := testkafka.StartSecured(t)
	s.AddUser(t, "scram", "a secret/@")
	everything := testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: []string{"login-*"}, Groups: []string{"login-*"}}
	for _, user := range []string{"scram", testkafka.PlainUser, "worker"} {
		s.Allow(t, user, everything)
	}
	own := s.CA.Client(s.CA.Issue("worker", time.Now().Add(time.Hour)))
	n := 0
	for name, way := range map[string]struct {
		url   string
		trust *tls.Config
	}{
		"PLAIN":                  {testkafka.URL("kafka", s.SASL, testkafka.PlainUser, testkafka.PlainPassword, ""), nil},
		"SCRAM-SHA-256":          {testkafka.URL("kafka", s.SASL, "scram", "a secret/@", "sasl=scram-sha-256"), nil},
		"SCRAM-SHA-512":          {testkafka.URL("kafka", s.SASL, "scram", "a secret/@", "sasl=scram-sha-512"), nil},
		"PLAIN over TLS":         {testkafka.URL("kafka+tls", s.SASLTLS, testkafka.PlainUser, testkafka.PlainPassword, "sasl=plain"), trusting(t, s.CA)},
		"SCRAM-SHA-512 over TLS": {testkafka.URL("kafka+tls", s.SASLTLS, "scram", "a secret/@", "sasl=scram-sha-512"), trusting(t, s.CA)},
		"a client certificate":   {testkafka.URL("kafka+tls", s.TLS, "", "", ""), own},
	} {
		n++
		b := bindingOf(fmt.Sprint("login-topic-", n), fmt.Sprint("login-group-", n))
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			d := openDriver(t, way.url, way.trust)
			if err := publish(ctx, d, b, 0); err != nil {
				t.Fatalf("publish: %v", err)
			}
			if err := consume(ctx, d, b); err != nil {
				t.Fatalf("consume: %v", err)
			}
		})
	}
	t.Run("OAUTHBEARER", func(t *testing.T) { oauthLogin(t, s) })
	t.Run("refused", func(t *testing.T) { setupErrors(t, s) })
	t.Run("ACLs", func(t *testing.T) { minimalACLs(t, s) })
	t.Run("a late WRITE permission", func(t *testing.T) { lateWrite(t, s) })
	t.Run("a closed state topic", func(t *testing.T) { closedStateTopic(t, s) })
	t.Run("named permissions", func(t *testing.T) { namedPermissions(t, s) })
	t.Run("a foreign topic", func(t *testing.T) { readOnlyTopic(t, s) })
}

// oauthLogin logs in with an unsigned token, which the broker's default validator accepts.
func oauthLogin(t *testing.T, s *testkafka.Secured) {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	for lifetime, valid := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		token := encode(`{"alg":"none"}`) + "." + encode(fmt.Sprintf(`{"sub":"worker","exp":%d}`, time.Now().Add(lifetime).Unix())) + "."
		d, err := kafka.Open("kafka://"+s.SASL, kafka.Options{OAuth: kafka.OAuth{TokenCommand: []string{"echo", token}}})
		if err != nil {
			t.Fatal(err)
		}
		b := bindingOf("login-oauth", "login-oauth")
		err = publish(t.Context(), d, b, 0)
		if err == nil {
			err = consume(t.Context(), d, b)
		}
		if (err == nil) != valid || (err != nil && (strings.Contains(err.Error(), token) || !strings.Contains(err.Error(), "kafka.oauth"))) {
			t.Errorf("a token that expires in %s: %v", lifetime, err)
		}
	}
}

// setupErrors checks the authentication and TLS failures that retrying cannot fix.
func setupErrors(t *testing.T, s *testkafka.Secured) {
	other := testcert.NewCA(t)
	named := trusting(t, s.CA)
	named.ServerName = "elsewhere"
	const hidden = "hush-hush"
	for name, test := range map[string]struct {
		url   string
		trust *tls.Config
		want  string
	}{
		"a wrong password":     {testkafka.URL("kafka", s.SASL, "scram", hidden, "sasl=scram-sha-512"), nil, "check user, password and sasl"},
		"an unknown user":      {testkafka.URL("kafka", s.SASL, "nobody", hidden, "sasl=plain"), nil, "check user, password and sasl"},
		"SASL to a plain port": {testkafka.URL("kafka", s.Addr, "scram", hidden, "sasl=plain"), nil, "check user, password and sasl"},
		"TLS to a plain port":  {testkafka.URL("kafka+tls", s.Addr, "", "", ""), nil, "use its TLS port"},
		"another CA":           {testkafka.URL("kafka+tls", s.SASLTLS, "scram", hidden, "sasl=scram-sha-512"), trusting(t, other), "set tls.ca of the transport"},
		"another name":         {testkafka.URL("kafka+tls", s.SASLTLS, "scram", hidden, "sasl=scram-sha-512"), named, "set tls.server_name of the transport"},
		"no certificate":       {testkafka.URL("kafka+tls", s.TLS, "", "", ""), trusting(t, s.CA), "set tls.cert and tls.key of the transport"},
		"no topic ACL":         {testkafka.URL("kafka", s.SASL, "scram", "a secret/@", "sasl=scram-sha-512"), nil, "the user lacks"},
	} {
		t.Run(name, func(t *testing.T) {
			d, b := openDriver(t, test.url, test.trust), bindingOf("refused", "refused")
			for what, do := range map[string]func(context.Context) error{
				"publish": func(ctx context.Context) error { return publish(ctx, d, b, 0) },
				"consume": func(ctx context.Context) error { return consume(ctx, d, b) },
				"inspect": func(ctx context.Context) error { _, err := d.Inspect(ctx, b); return err },
			} {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				err := do(ctx)
				if setup, ok := errors.AsType[*core.SetupError](err); !ok || !strings.Contains(setup.Sentence, test.want) || strings.Contains(err.Error(), hidden) {
					t.Errorf("%s: %v, want a setup error with %q", what, err, test.want)
				}
			}
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	addr := closedPort(t)
	err := publish(ctx, openDriver(t, "kafka://"+addr, nil), bindingOf("away", "away"), 0)
	if _, ok := errors.AsType[*core.SetupError](err); ok || err == nil || !strings.Contains(err.Error(), addr) {
		t.Errorf("an unreachable broker: %v", err)
	}
}

// documentedACLs parses a role's ACLs from the manual and substitutes topic and group.
func documentedACLs(t *testing.T, role, topic, group string) []testkafka.ACL {
	t.Helper()
	doc, err := os.ReadFile("../../docs/reference/kafka.md")
	if err != nil {
		t.Fatal(err)
	}
	var acls []testkafka.ACL
	for line := range strings.Lines(string(doc)) {
		words := strings.Fields(line)
		if !strings.HasPrefix(line, role+"  ") {
			continue
		}
		name := []string{group}
		if words[2] != "g" {
			name[0] = strings.NewReplacer("orders", topic, ".g.", "."+group+".").Replace(words[2])
		}
		var acl testkafka.ACL
		switch words[1] {
		case "topic":
			acl.Topics = name
		case "group":
			acl.Groups = name
		case "txn":
			acl.TxnIDs = name
		case "cluster":
			acl.Cluster = true
		}
		for _, word := range words[3:] {
			acl.Operations = append(acl.Operations, operations[word])
		}
		acls = append(acls, acl)
	}
	if len(acls) == 0 {
		t.Fatalf("the manual lists no ACLs for role %s", role)
	}
	return acls
}

var operations = map[string]kadm.ACLOperation{
	"READ": kadm.OpRead, "WRITE": kadm.OpWrite, "DELETE": kadm.OpDelete, "DESCRIBE": kadm.OpDescribe, "DESCRIBE_CONFIGS": kadm.OpDescribeConfigs,
	"ALTER_CONFIGS": kadm.OpAlterConfigs,
}

// roles returns the work of each documented role. super connects as a superuser.
func roles(super *kafka.Driver) map[string]func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
	return map[string]func(ctx context.Context, d *kafka.Driver, b core.Binding) error{
		"consumer": func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
			if err := publish(ctx, super, b, 0); err != nil {
				return err
			}
			return consume(ctx, d, b)
		},
		"share": func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
			b = inShareMode(b)
			return errors.Join(publish(ctx, super, b, 0), consume(ctx, d, b))
		},
		"publisher": func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
			return errors.Join(publish(ctx, d, b, 0), publish(ctx, d, b, time.Hour))
		},
		"operator": func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
			if _, err := d.Inspect(ctx, b); err != nil {
				return err
			}
			store, err := d.OpenDeadLetters(ctx, b)
			if err != nil {
				return err
			}
			return deadops.Select(ctx, store, deadletter.Filter{}, func(*deadletter.Entry) error { return nil })
		},
		"replayer": func(ctx context.Context, d *kafka.Driver, b core.Binding) error {
			if err := errors.Join(publish(ctx, super, b, 0), consume(ctx, super, b)); err != nil {
				return err
			}
			store, err := d.OpenDeadLetters(ctx, b)
			if err != nil {
				return err
			}
			_, err = deadops.Purge(ctx, store, deadletter.Filter{}, deadops.PurgeOptions{})
			return err
		},
	}
}

// lateWrite checks that a publisher and a worker recover when their user gets its first WRITE permission.
func lateWrite(t *testing.T, s *testkafka.Secured) {
	const topic, user = "late-orders", "late"
	super, b := openDriver(t, "kafka://"+s.Addr, nil), bindingOf(topic, user)
	testenv.Must(t, errors.Join(super.ApplyTopology(t.Context(), b), publish(t.Context(), super, b, 0)))
	s.AddUser(t, user, "secret")
	s.Allow(t, user, testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpRead, kadm.OpDescribeConfigs}, Topics: []string{topic + "*"}},
		testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpRead}, Groups: []string{user}})
	d := openDriver(t, testkafka.URL("kafka", s.SASL, user, "secret", "sasl=scram-sha-256"), nil)
	port, err := d.OpenPublisher(t.Context(), b)
	testenv.Must(t, err)
	defer port.Close(t.Context())
	source, err := d.OpenSource(t.Context(), b, &testqueue.Notices{})
	testenv.Must(t, err)
	defer source.Close(t.Context())
	retry := testqueue.Retry(t, sourcetest.Receive(t, source, 1, testqueue.Timeout)[0], 2, time.Hour)
	writes := map[string]func() error{
		"a publish": func() error { return errors.Join(port.Publish(t.Context(), []core.Message{{Body: []byte("{}")}})...) },
		"a retry":   func() error { return sourcetest.Settle(source, retry)[0] },
	}
	for name, write := range writes {
		if err := write(); err == nil || !strings.Contains(err.Error(), "grant it WRITE") {
			t.Errorf("%s without the permission: %v", name, err)
		}
	}
	s.Allow(t, user, testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpWrite}, Topics: []string{topic + "*"}})
	for name, write := range writes {
		testqueue.Eventually(t, name+" succeeds", func() bool { return write() == nil })
	}
}

// readOnlyTopic checks that a worker needs no permission but READ on another program's topic.
func readOnlyTopic(t *testing.T, s *testkafka.Secured) {
	const topic, user = "their-orders", "reader"
	s.AddTopic(t, topic, 1)
	s.Produce(t, testqueue.Record(topic, []byte("{}")))
	s.AddUser(t, user, "secret")
	s.Allow(t, user,
		testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpRead}, Topics: []string{topic}, Groups: []string{user}},
		testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: []string{topic + "." + user + ".*"}})
	b := bindingOf(topic, user)
	b.Content = core.ContentForeign
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	d := openDriver(t, testkafka.URL("kafka", s.SASL, user, "secret", "sasl=scram-sha-256"), nil)
	jobs, err := d.Peek(ctx, b, 1)
	if err != nil || len(jobs) != 1 {
		t.Errorf("peek: %d jobs, %v", len(jobs), err)
	}
	if err := errors.Join(consume(ctx, d, b), publish(ctx, d, b, 0)); err != nil {
		t.Error(err)
	}
	findings, err := d.Diagnose(ctx, b)
	if err != nil || !strings.Contains(fmt.Sprint(findings), "the configs of topic "+topic+" cannot be read") {
		t.Errorf("doctor says %v, %v", findings, err)
	}
}

// minimalACLs checks that the documented ACLs are sufficient and that each line is necessary.
func minimalACLs(t *testing.T, s *testkafka.Secured) {
	const topic = "acl-orders"
	super := openDriver(t, "kafka://"+s.Addr, nil)
	for role, work := range roles(super) {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			for left := range len(documentedACLs(t, role, topic, "g")) + 1 {
				user := fmt.Sprintf("%s-without-%d", role, left)
				b := bindingOf(topic, user)
				if err := super.ApplyTopology(t.Context(), b); err != nil {
					t.Fatal(err)
				}
				acls := documentedACLs(t, role, topic, user)
				whole := left == len(acls)
				if !whole {
					acls = slices.Delete(acls, left, left+1)
				}
				switch role {
				case "share":
					consumer := documentedACLs(t, "consumer", topic, user)
					acls = slices.Concat(acls, slices.DeleteFunc(consumer, func(r testkafka.ACL) bool { return r.Groups != nil }))
				case "replayer":
					acls = slices.Concat(acls, documentedACLs(t, "operator", topic, user), documentedACLs(t, "publisher", topic, user))
				}
				s.AddUser(t, user, "secret")
				s.Allow(t, user, acls...)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				err := work(ctx, openDriver(t, testkafka.URL("kafka", s.SASL, user, "secret", "sasl=scram-sha-256"), nil), b)
				cancel()
				if (err == nil) != whole {
					t.Errorf("%s: %v", user, err)
				}
			}
		})
	}
}
