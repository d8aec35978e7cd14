// Package testredis runs real Redis servers for tests. Each has its own loopback port and
// directory. It stops with its test, even if the test process is killed.
package testredis

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// waitTimeout bounds each wait for replication, gossip or failover.
const waitTimeout = 20 * time.Second

// Kind is the program that a server runs, as scripts/brokers.sh names it.
type Kind string

const (
	Redis  Kind = "redis"  // redis-server from PATH, in any version
	Redis8 Kind = "redis8" // redis8-server
	Valkey Kind = "valkey" // valkey-server
)

// Server is one server process.
type Server struct {
	Addr string // host:port

	t       testing.TB
	program program
	// tls is the configuration for clients. Nil means plain TCP.
	tls      *tls.Config
	args     []string
	dir      string
	sentinel string // config file; set for a sentinel
	process  *testserver.Process
}

// program locates a server's executable.
type program struct {
	name  string
	image testserver.Image
}

// Start runs a server without persistence; args are added to its command line,
// e.g. "--appendonly", "yes", "--appendfsync", "always". Without redis-server in
// PATH the test is skipped, or fails where CONSUMER_REQUIRE_BROKERS names redis.
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	return StartKind(t, Redis, args...)
}

// StartKind is Start for a server of another kind.
func StartKind(t testing.TB, kind Kind, args ...string) *Server {
	t.Helper()
	return start(t, kind, nil, t.TempDir(), args)
}

// StartIn is Start for a server with its files in dir, e.g. on a small disk.
func StartIn(t testing.TB, dir string, args ...string) *Server {
	t.Helper()
	return start(t, Redis, nil, dir, args)
}

// StartTLS is Start for a TLS-only server. Both sides use certificates from ca.
func StartTLS(t testing.TB, ca *testcert.CA, args ...string) *Server {
	t.Helper()
	own := ca.Issue("redis-server", time.Now().Add(time.Hour))
	return start(t, Redis, ca.Client(own), t.TempDir(), append([]string{
		"--tls-cert-file", own.Cert, "--tls-key-file", own.Key, "--tls-ca-cert-file", ca.File, "--tls-auth-clients", "yes",
	}, args...))
}

func start(t testing.TB, kind Kind, trust *tls.Config, dir string, args []string) *Server {
	t.Helper()
	s := newServer(t, kind.find(t), dir)
	s.tls = trust
	s.args = args
	s.Restart()
	return s
}

// newServer prepares a server without starting it. It is killed with its test.
func newServer(t testing.TB, p program, dir string) *Server {
	t.Helper()
	testserver.Admit(t)
	addr, err := testserver.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t, program: p, Addr: addr, dir: dir}
	t.Cleanup(s.Kill)
	return s
}

// find returns the kind's program, or calls testserver.Missing.
func (k Kind) find(t testing.TB) program {
	t.Helper()
	testenv.Transport(t, "redis")
	if k != Redis {
		testenv.Full(t)
	}
	if image := testserver.ImageOf(string(k)); image != "" {
		return program{strings.TrimSuffix(string(k), "8") + "-server", image}
	}
	name := string(k) + "-server"
	if _, err := exec.LookPath(name); err != nil {
		testserver.Missing(t, string(k), name+" is not in PATH: add the output of scripts/brokers.sh "+string(k))
	}
	return program{name: name}
}

// URL is the server as a transport's URL.
func (s *Server) URL() string {
	if s.tls != nil {
		return "rediss://" + s.Addr + "/0"
	}
	return "redis://" + s.Addr + "/0"
}

// Client opens a client that is closed with the test.
func (s *Server) Client() *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: s.Addr, TLSConfig: s.tls})
	s.t.Cleanup(func() { client.Close() })
	return client
}

// Version returns the product and version from INFO, e.g. "Redis 7.0.15".
func (s *Server) Version() string {
	s.t.Helper()
	version, err := Version(s.Client().Info(context.Background(), "server").Val())
	if err != nil {
		s.t.Fatal(err)
	}
	return version
}

// Stop sends SIGTERM and waits for the exit.
func (s *Server) Stop() { s.process.Stop() }

// Kill sends SIGKILL and waits for the exit.
func (s *Server) Kill() {
	if s.process != nil {
		s.process.Kill()
	}
}

// Pause sends SIGSTOP. Connections stay open but get no response.
func (s *Server) Pause() { s.process.Pause() }

// Resume continues a paused server.
func (s *Server) Resume() { s.process.Resume() }

// Busy makes the server reply BUSY to every command until end is called.
func (s *Server) Busy() (end func()) {
	s.t.Helper()
	ctx, client := context.Background(), s.Client()
	if err := client.ConfigSet(ctx, "busy-reply-threshold", "10").Err(); err != nil {
		s.t.Fatal(err)
	}
	script, ended := s.Client(), make(chan struct{})
	go func() {
		defer close(ended)
		script.Eval(ctx, "while true do end", nil)
	}()
	eventually(s.t, "the server is busy", func() error {
		if err := client.Ping(ctx).Err(); err == nil || !strings.HasPrefix(err.Error(), "BUSY ") {
			return fmt.Errorf("PING is answered with %v", err)
		}
		return nil
	})
	return func() {
		if err := client.ScriptKill(ctx).Err(); err != nil {
			s.t.Errorf("end the script: %v", err)
			return
		}
		<-ended
	}
}

// Restart starts a stopped server with the same address and data.
func (s *Server) Restart() {
	s.t.Helper()
	if err := s.run(); err != nil {
		s.t.Fatalf("start %s: %v", s.program.name, err)
	}
	name, version, _ := strings.Cut(s.Version(), " ")
	testserver.TellVersion(s.t, name, version)
}

func (s *Server) run() error {
	listen := []string{"--port", s.port()}
	if s.tls != nil {
		listen = []string{"--port", "0", "--tls-port", s.port()}
	}
	args := slices.Concat(listen, []string{"--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", s.dir, "--daemonize", "no"}, s.args)
	if s.sentinel != "" {
		args = []string{s.sentinel, "--sentinel"}
	}
	programs := testserver.Programs{Image: s.program.image, Log: filepath.Join(s.dir, "log")}
	var err error
	s.process, err = programs.Start(append([]string{s.program.name}, args...)...)
	if err != nil {
		return err
	}
	client := redis.NewClient(&redis.Options{Addr: s.Addr, TLSConfig: s.tls, MaxRetries: -1, DialerRetries: 1, DialTimeout: time.Second})
	defer client.Close()
	return programs.Await(s.process, "the server", func(ctx context.Context) error {
		// A plain dial first: the client would log its failures.
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
		if err != nil {
			return err
		}
		conn.Close()
		return client.Ping(ctx).Err()
	})
}

func (s *Server) port() string {
	_, port, _ := net.SplitHostPort(s.Addr)
	return port
}

// eventually polls until check returns nil, and fails the test after waitTimeout.
func eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %s: %v", what, waitTimeout, err)
		}
		<-time.After(10 * time.Millisecond)
	}
}
