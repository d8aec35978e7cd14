package testrabbit

import (
	"net"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// StartTLS is Start with an additional TLS listener at the address secure. It requires a client
// certificate from ca, whose common name is the user for the EXTERNAL mechanism.
func StartTLS(t testing.TB, release Release, ca *testcert.CA) (s *Server, secure string) {
	t.Helper()
	testenv.Full(t)
	found := release.find(t)
	testserver.Admit(t)
	ports, err := testserver.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	secure = net.JoinHostPort("127.0.0.1", ports[0])
	own := ca.Issue("rabbitmq-server", time.Now().Add(time.Hour))
	s, err = newServer(found, t.TempDir(), nil, `listeners.ssl.1 = `+secure+`
ssl_options.cacertfile = `+ca.File+`
ssl_options.certfile = `+own.Cert+`
ssl_options.keyfile = `+own.Key+`
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true
ssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = EXTERNAL
`)
	if err == nil {
		t.Cleanup(s.close)
		err = s.begin()
	}
	if err != nil {
		t.Fatalf("start RabbitMQ: %v", err)
	}
	testserver.TellVersion(t, "RabbitMQ", s.Version)
	return s, secure
}
