// Package testrabbit runs real RabbitMQ servers for tests. Each has its own loopback ports,
// directory, Erlang cookie and epmd. It stops with its test, even if the test process is killed.
//
// A server takes 6 to 10 s to start, so tests share one where they can; see Package. A test that
// starts its own runs in the full tier only.
package testrabbit

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Server is one RabbitMQ node.
type Server struct {
	Addr string // host:port of AMQP
	// Version is the version that the server reports, for example "3.10.8".
	Version string
	Node    string // the Erlang node's name

	ports    ports
	commands commands
	dir      string
	seed     string       // the node whose cluster this one joins
	vhosts   atomic.Int64 // created so far
	mapper   *testserver.Process
	node     *testserver.Process
}

// ports are the listen ports of one node.
type ports struct{ amqp, management, distribution, mapper string }

// Start runs a private server of the release, which the test may kill. For a missing release, see
// testserver.Missing.
func Start(t testing.TB, release Release) *Server {
	t.Helper()
	return StartIn(t, release, t.TempDir())
}

// StartIn is Start for a server with its files in dir, e.g. on a small disk.
func StartIn(t testing.TB, release Release, dir string) *Server {
	t.Helper()
	testenv.Full(t)
	found := release.find(t)
	testserver.Admit(t)
	s, err := start(found, dir)
	if err != nil {
		t.Fatalf("start RabbitMQ: %v", err)
	}
	t.Cleanup(s.close)
	testserver.TellVersion(t, "RabbitMQ", s.Version)
	return s
}

// Run starts a server outside a test, with its files in dir. stop kills it.
func Run(release Release, dir string) (s *Server, stop func(), err error) {
	found, err := release.lookPath()
	if err != nil {
		return nil, nil, err
	}
	s, err = start(found, dir)
	if err != nil {
		return nil, nil, err
	}
	return s, s.close, nil
}

// start runs a server with its port mapper; the caller closes it.
func start(c commands, dir string) (*Server, error) {
	s, err := newServer(c, dir, nil, "")
	if err != nil {
		return nil, err
	}
	return s, s.begin()
}

// begin starts the port mapper and the node, and stops both on failure.
func (s *Server) begin() error {
	err := s.startMapper()
	if err == nil {
		err = s.run()
	}
	if err != nil {
		s.close()
	}
	return err
}

// newServer prepares the directory of a server without starting it. With a seed, it joins the
// seed's cluster and uses its port mapper. more is appended to rabbitmq.conf.
func newServer(c commands, dir string, seed *Server, more string) (*Server, error) {
	free, err := testserver.FreePorts(4)
	if err != nil {
		return nil, err
	}
	s := &Server{commands: c, dir: dir, ports: ports{free[0], free[1], free[2], free[3]}}
	s.Addr = net.JoinHostPort("127.0.0.1", s.ports.amqp)
	s.Node = "test" + s.ports.amqp + "@localhost"
	if seed != nil {
		s.seed = seed.Node
		s.ports.mapper = seed.ports.mapper
	}
	return s, s.writeFiles(more)
}

// URL is the server's default vhost as a transport's URL.
func (s *Server) URL() string { return "amqp://guest:guest@" + s.Addr + "/" }

// Management is the base URL of the server's HTTP API, user and password included.
func (s *Server) Management() string {
	return "http://guest:guest@127.0.0.1:" + s.ports.management
}

// Connect opens a connection to the default vhost that is closed with the test.
func (s *Server) Connect(t testing.TB) *amqp.Connection {
	t.Helper()
	return connect(t, s.URL())
}

// ProcessGroup returns the node's process group id. The port mapper has its own group.
func (s *Server) ProcessGroup() int { return s.node.Group() }

// Stop sends SIGTERM and waits for the exit, which takes seconds. The server first closes
// connections with 320 CONNECTION_FORCED.
func (s *Server) Stop() { s.node.Stop() }

// Kill sends SIGKILL to the server and its children and waits for the exit.
func (s *Server) Kill() { s.node.Kill() }

// Pause sends SIGSTOP. Connections stay open but get no response.
func (s *Server) Pause(t testing.TB) {
	t.Helper()
	s.signal(t, "STOP")
}

// Resume continues a paused server.
func (s *Server) Resume(t testing.TB) {
	t.Helper()
	s.signal(t, "CONT")
}

// signal sends a signal to the Erlang VM only, so that the watchdog in its group keeps running.
func (s *Server) signal(t testing.TB, name string) {
	t.Helper()
	args := []string{"pkill", "-" + name, "-g", strconv.Itoa(s.node.Group()), "beam.smp"}
	if container := s.node.Container(); container != "" {
		args = []string{"docker", map[string]string{"STOP": "pause", "CONT": "unpause"}[name], container}
	}
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("send SIG%s to RabbitMQ: %v: %s", name, err, out)
	}
}

// Sync flushes all declarations to disk. RabbitMQ flushes lazily, so Kill can otherwise lose a
// queue declared seconds earlier, with its confirmed messages.
func (s *Server) Sync(t testing.TB) {
	t.Helper()
	s.Ctl(t, "eval", "mnesia:sync_log(), [ok = dets:sync(T) || T <- dets:all()].")
}

// Restart starts a stopped server with the same address and data.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	if err := s.run(); err != nil {
		t.Fatalf("restart RabbitMQ: %v", err)
	}
}

// Ctl runs rabbitmqctl and returns its output. A call takes about a second.
func (s *Server) Ctl(t testing.TB, args ...string) string {
	t.Helper()
	out, err := s.programs().Output(append([]string{s.commands.ctl, "--quiet"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// CloseConnections makes the server close every client connection, with 320
// CONNECTION_FORCED.
func (s *Server) CloseConnections(t testing.TB) {
	t.Helper()
	s.Ctl(t, "close_all_connections", "closed by a test")
}

// MemoryAlarm raises or clears the server's memory alarm: while it is on, the
// server reads nothing from connections that publish.
func (s *Server) MemoryAlarm(t testing.TB, on bool) {
	t.Helper()
	mark := "0.4"
	if on {
		mark = "0.000001"
	}
	s.Ctl(t, "set_vm_memory_high_watermark", mark)
}

// DiskAlarm raises or clears the server's disk alarm, as MemoryAlarm does.
func (s *Server) DiskAlarm(t testing.TB, on bool) {
	t.Helper()
	limit := "1MB"
	if on {
		limit = "1000000000000000" // bytes
	}
	s.Ctl(t, "set_disk_free_limit", limit)
}

// close ends the server and its port mapper.
func (s *Server) close() {
	if s.node != nil {
		s.node.Kill()
	}
	if s.mapper != nil {
		s.mapper.Kill()
	}
}

// startMapper runs epmd. Otherwise the node would start one that outlives it.
func (s *Server) startMapper() error {
	var err error
	s.mapper, err = s.programs().Start(s.commands.epmd)
	if err != nil {
		return err
	}
	return s.programs().Await(s.mapper, "the Erlang port mapper", func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", s.ports.mapper))
		if err == nil {
			conn.Close()
		}
		return err
	})
}

// run starts the node and waits until it serves clients.
func (s *Server) run() error {
	var err error
	s.node, err = s.programs().Start(s.commands.server)
	if err != nil {
		return err
	}
	return s.programs().Await(s.node, "the server", func(context.Context) error {
		conn, err := amqp.Dial(s.URL())
		if err != nil {
			return err
		}
		defer conn.Close()
		s.Version, _ = conn.Properties["version"].(string)
		return nil
	})
}

// programs runs the server, its port mapper and rabbitmqctl. Erlang starts four times more slowly in a
// session with busy programs.
func (s *Server) programs() testserver.Programs {
	return testserver.Programs{Image: s.commands.image, Env: s.settings(), Log: filepath.Join(s.dir, "log"), OwnSession: true}
}

func connect(t testing.TB, url string) *amqp.Connection {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatalf("connect to RabbitMQ: %v", err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil && !errors.Is(err, amqp.ErrClosed) {
			t.Logf("close the connection: %v", err)
		}
	})
	return conn
}
