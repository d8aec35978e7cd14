// Package testkafka runs real Apache Kafka servers for tests: KRaft nodes on free
// loopback ports, each with a directory of its own, ended with its test, or with the
// test process in whatever way that ends. No topic is made by itself.
//
// A server takes seconds to start and 200 MiB, so that tests share one where they
// can: see Package. A test that starts its own runs in the full tier only.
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
	Addr    string // host:port of the listener without authentication
	ID      int32  // the node's id
	Version string // as the server itself says, e.g. "4.3.1"

	further  string // listeners beside the plain one, as they stand behind it
	security string // settings of those

	session  time.Duration // without a heartbeat for so long it counts as gone
	commands commands
	dir      string
	peers    []peer // the nodes of its cluster, itself included
	process  *testserver.Process
}

// Start runs a server for this test alone, e.g. to kill it. Without Kafka on this
// machine the test is skipped, or fails where CONSUMER_REQUIRE_BROKERS names kafka.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartIn(t, t.TempDir())
}

// StartIn is Start for a server with its files in dir, e.g. on a small disk.
func StartIn(t testing.TB, dir string) *Server {
	t.Helper()
	return startCluster(t, 1, dir).Nodes[0]
}

// Run runs a server with its files in dir, for a program that is no test. stop ends
// it at once.
func Run(dir string) (s *Server, stop func(), err error) {
	c, err := newCluster(1, dir)
	if err == nil {
		// Nobody kills it, and a busy machine may keep it from its heartbeats.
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

// Stop asks the server to end (SIGTERM), as a service manager does, and waits for
// it: leadership is handed over first. A paused server is resumed first.
func (s *Server) Stop() { s.process.Stop() }

// Kill ends the server at once (SIGKILL) and waits for it.
func (s *Server) Kill() { s.process.Kill() }

// Pause stops the server's process (SIGSTOP): connections stay, answers don't come.
func (s *Server) Pause() { s.process.Pause() }

// Resume lets a paused server go on.
func (s *Server) Resume() { s.process.Resume() }

// Restart starts an ended server again, at the same address and with what it had
// stored on disk; it returns when each partition that the server has a replica of
// has a leader.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	if err := s.run(); err != nil {
		t.Fatalf("restart Kafka: %v", err)
	}
}

// programs runs the server and what prepares its directory.
func (s *Server) programs() testserver.Programs {
	return testserver.Programs{Image: s.commands.image, Env: s.environment(), Log: s.file("log")}
}

// tellFailure shows the end of the server's log when the test has failed.
func (s *Server) tellFailure(t testing.TB) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the log of Kafka at %s:\n%s", s.Addr, s.programs().Tail())
		}
	})
}

// format writes the settings and prepares the data directory, once in a server's life.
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
		return s.readVersion() // what a container prints comes a little later
	})
}

// ready says nil when the server is a broker of the cluster and none of its
// partitions is without a leader.
func (s *Server) ready(ctx context.Context, client *kgo.Client) error {
	// Another program may answer on a port that was free: each try makes connections
	// of its own to nothing but this address, which stays unanswered until the
	// listener is open.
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
		return errors.New("the server has not told its version")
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
		"EXTRA_ARGS=", // a distribution's script would write logs of garbage collections
		"LOG_DIR=" + s.dir,
	}
}

func (s *Server) file(name string) string { return filepath.Join(s.dir, name) }

func (s *Server) close() {
	if s.process != nil {
		s.process.Kill()
	}
}
