// Package testkafka runs real Apache Kafka servers for tests: KRaft nodes on free loopback
// ports, without automatic topic creation. A server stops with its test, even if the test
// process is killed. It needs seconds to start and 200 MiB, so tests share one through Package
// where they can. A test that starts its own runs only in the full tier.
package testkafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Server is one node: broker and controller.
type Server struct {
	*Access
	Addr string // host:port of the listener without authentication
	ID   int32  // node.id
	// Version comes from the server's log, for example "4.3.1".
	Version string

	extraListeners string // appended to the listeners setting
	security       string // properties for those listeners

	session  time.Duration // broker.session.timeout.ms
	commands commands
	dir      string
	peers    []peer // the nodes of its cluster, itself included
	process  *testserver.Process
}

// Start starts a private server, which the test may kill. If Kafka is not installed, it skips
// the test, or fails it if CONSUMER_REQUIRE_BROKERS lists kafka.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartIn(t, t.TempDir())
}

// StartIn is Start for a server with its files in dir, e.g. on a small disk.
func StartIn(t testing.TB, dir string) *Server {
	t.Helper()
	return startCluster(t, 1, dir).Nodes[0]
}

// Run starts a server in dir, outside a test. stop kills it.
func Run(dir string) (s *Server, stop func(), err error) {
	c, err := newCluster(1, dir)
	if err == nil {
		// No test kills this server, and a busy machine may delay its heartbeats.
		c.Nodes[0].session = time.Minute
		err = c.start()
	}
	if err != nil {
		return nil, nil, err
	}
	return c.Nodes[0], c.close, nil
}

// ProcessGroup is the id of the server's process group.
func (s *Server) ProcessGroup() int { return s.process.Group() }

// Stop performs a controlled shutdown (SIGTERM) and waits for it. It resumes a paused server
// first.
func (s *Server) Stop() { s.process.Stop() }

// Kill sends SIGKILL and waits for the server to exit.
func (s *Server) Kill() { s.process.Kill() }

// Pause sends SIGSTOP. Connections stay open but get no responses.
func (s *Server) Pause() { s.process.Pause() }

// Resume undoes Pause.
func (s *Server) Resume() { s.process.Resume() }

// Restart starts a stopped server with the same address and data. It returns when all partitions
// with a replica on it have a leader.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	if err := s.run(); err != nil {
		t.Fatalf("restart Kafka: %v", err)
	}
}

func (s *Server) programs() testserver.Programs {
	return testserver.Programs{Image: s.commands.image, Env: s.environment(), Log: s.file("log"), OwnSession: true}
}

// logOnFailure prints the end of the server's log if the test fails.
func (s *Server) logOnFailure(t testing.TB) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the log of Kafka at %s:\n%s", s.Addr, s.programs().Tail())
		}
	})
}

// format writes the config files and formats the data directory, before the first start.
func (s *Server) format() error {
	if err := s.writeFiles(); err != nil {
		return err
	}
	_, err := s.programs().Output(s.commands.storage, "format", "--cluster-id", clusterID, "--config", s.file("server.properties"))
	return err
}

// run starts the server and waits until it serves clients.
func (s *Server) run() error {
	var err error
	s.process, err = s.programs().Start(s.commands.server, s.file("server.properties"))
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	if err != nil {
		return err
	}
	defer client.Close()
	return s.programs().Await(s.process, "the server", func(ctx context.Context) error {
		if err := s.ready(ctx, client); err != nil {
			return err
		}
		return s.readVersion() // a container's output arrives with a delay
	})
}

// ready returns nil once the broker is registered and all its partitions have a leader.
func (s *Server) ready(ctx context.Context, client *kgo.Client) error {
	// Another program may have taken a port that was free. Each attempt therefore first dials only
	// this address, which fails until the listener is open.
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil {
		return err
	}
	conn.Close()
	metadata, err := kadm.NewClient(client).Metadata(ctx)
	if err != nil {
		return err
	}
	registered := false
	for _, b := range metadata.Brokers {
		registered = registered || b.NodeID == s.ID
	}
	if !registered {
		return fmt.Errorf("node %d is not registered", s.ID)
	}
	var unready error
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			if id == s.ID && p.Leader < 0 {
				unready = fmt.Errorf("%s/%d has no leader", p.Topic, p.Partition)
			}
		}
	})
	return unready
}

var versionLine = regexp.MustCompile(`Kafka version: (\S+)`)

func (s *Server) readVersion() error {
	text, err := os.ReadFile(s.programs().Log)
	if err != nil {
		return err
	}
	found := versionLine.FindSubmatch(text)
	if found == nil {
		return errors.New("the server has not logged its version")
	}
	s.Version = string(found[1])
	return nil
}

// environment makes the server small and quick to start.
func (s *Server) environment() []string {
	return []string{
		"KAFKA_HEAP_OPTS=-Xms64m -Xmx768m",
		"KAFKA_JVM_PERFORMANCE_OPTS=-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData",
		"KAFKA_LOG4J_OPTS=-Dlog4j2.configurationFile=file:" + s.file("log4j2.properties"),
		"EXTRA_ARGS=", // turns off the GC logs of the official scripts
		"LOG_DIR=" + s.dir,
	}
}

func (s *Server) file(name string) string { return filepath.Join(s.dir, name) }

func (s *Server) close() {
	if s.process != nil {
		s.process.Kill()
	}
}
