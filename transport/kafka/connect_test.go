package kafka_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// fake starts an in-process broker, whose TLS and SASL handshakes match a real one's.
func fake(t *testing.T, opts ...kfake.Opt) (addr string) {
	t.Helper()
	return fakeCluster(t, opts...).ListenAddrs()[0]
}

func fakeCluster(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	server, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	return server
}

func withTLS(t *testing.T, ca *testcert.CA) kfake.Opt {
	t.Helper()
	own := ca.Issue("server", time.Now().Add(time.Hour))
	pair, err := tls.LoadX509KeyPair(own.Cert, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	return kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
}

// Permanent failures are a *core.SetupError (exit code 78), and transient ones are not.
func TestConnectionMistakesFailWithAFix(t *testing.T) {
	t.Parallel()
	const canary = "hush-hush"
	ca := testcert.NewCA(t)
	pem, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	trust := x509.NewCertPool()
	trust.AppendCertsFromPEM(pem)
	login := []kfake.Opt{kfake.EnableSASL(), kfake.Superuser("PLAIN", "worker", "right")}
	saslOnly := fake(t, login...)
	secure := fake(t, withTLS(t, ca))
	both := fake(t, append(login, withTLS(t, ca))...)
	foreign := fake(t, withTLS(t, testcert.NewCA(t)))
	closed := closedPort(t)

	for name, test := range map[string]struct {
		url   string
		setup bool
		want  string
	}{
		"no login":                {"kafka://" + saslOnly, true, "put user and password into the transport's URL"},
		"no login over TLS":       {"kafka+tls://" + both, true, "put user and password into the transport's URL"},
		"plaintext to a TLS port": {"kafka://" + secure, true, "use kafka+tls://"},
		"SASL without TLS":        {"kafka://worker:" + canary + "@" + both, true, "use kafka+tls://"},
		"another CA":              {"kafka+tls://" + foreign, true, "set tls.ca of the transport"},
		"nobody listens":          {"kafka://" + closed, false, closed},
		"an unknown host":         {"kafka://no..where:9092", false, "no..where"}, // the resolver rejects it without a query
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, err := kafka.Open(test.url, kafka.Options{TLS: &tls.Config{RootCAs: trust, MinVersion: tls.VersionTLS12}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { d.Close(context.Background()) })
			b := core.Binding{Process: "p", Queue: "orders", Concurrency: 1}
			started := time.Now()
			_, err = d.Inspect(t.Context(), b)
			if took := time.Since(started); took > cluster.AdminTimeout/2 {
				t.Errorf("the result took %s", took)
			}
			if err == nil || setuperr.Is(err) != test.setup || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), canary) {
				t.Errorf("%v; want %q, a setup error: %v", err, test.want, test.setup)
			}
			t.Logf("after %s: %v", time.Since(started).Round(time.Millisecond), err)
		})
	}
}

func TestTimeoutIsRetriableAndSuggestsCheckingTheURL(t *testing.T) {
	t.Parallel()
	err := cluster.Wrap("list topics", context.DeadlineExceeded)
	if setuperr.Is(err) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "check the hosts and ports") {
		t.Error(err)
	}
}

func TestInvalidURLErrorsOmitThePassword(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "kafka:", "kafka://", "amqp://a", "kafka://a:0", "kafka://a:99999", "kafka://a,,b", "kafka://u:canary@a:x",
		"kafka://u:canary%@a", "kafka://u:canary@a/topic", "kafka://u:canary@a?sasl=gssapi", "kafka://u:canary@a?tls=canary", "kafka://a?sasl=plain",
	} {
		err := kafka.Transport().CheckURL(text)
		if err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v, want an error without the password", text, err)
		}
		if _, err := kafka.Open(text, kafka.Options{}); !setuperr.Is(err) || strings.Contains(err.Error(), "canary") {
			t.Errorf("Open(%s): %v, want a *core.SetupError without the password", text, err)
		}
	}
}

// closedPort returns a loopback address on which nothing listens.
func closedPort(t *testing.T) string {
	t.Helper()
	addr, err := testserver.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}
