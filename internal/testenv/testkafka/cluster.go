package testkafka

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Cluster is a group of servers. With three or more, topics have three replicas and
// min.insync.replicas=2. Its Access, which the nodes share, works while some are down.
type Cluster struct {
	*Access
	Nodes []*Server
}

// StartCluster is Start for n servers. Use it sparingly: time and memory grow with n.
func StartCluster(t testing.TB, n int) *Cluster {
	t.Helper()
	return startCluster(t, n, t.TempDir())
}

func startCluster(t testing.TB, n int, dir string) *Cluster {
	t.Helper()
	testenv.Full(t)
	requireKafka(t)
	if n > 1 {
		testserver.AdmitHeavy(t)
	} else {
		testserver.Admit(t)
	}
	c, err := newCluster(n, dir)
	if err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	t.Cleanup(c.close)
	for _, s := range c.Nodes {
		s.logOnFailure(t)
	}
	if err := c.start(); err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	testserver.TellVersion(t, "Kafka", c.Nodes[0].Version)
	return c
}

// Leader returns the current leader of a partition.
func (c *Cluster) Leader(t testing.TB, topic string, partition int32) *Server {
	t.Helper()
	return c.node(t, c.leader(t, topic, partition))
}

// Coordinator returns the current coordinator of a group.
func (c *Cluster) Coordinator(t testing.TB, group string) *Server {
	t.Helper()
	return c.node(t, c.coordinator(t, group))
}

func (c *Cluster) node(t testing.TB, id int32) *Server {
	t.Helper()
	i := slices.IndexFunc(c.Nodes, func(s *Server) bool { return s.ID == id })
	if i < 0 {
		t.Fatalf("node %d is not in the cluster", id)
	}
	return c.Nodes[i]
}

// newCluster reserves ports and creates directories for n servers.
func newCluster(n int, dir string) (*Cluster, error) {
	found, err := lookPath()
	if err != nil {
		return nil, err
	}
	free, err := testserver.FreePorts(2 * n)
	if err != nil {
		return nil, err
	}
	var peers []peer
	for i := range n {
		peers = append(peers, peer{id: int32(i + 1), clients: free[2*i], controller: free[2*i+1]})
	}
	c := &Cluster{Access: newAccess()}
	for _, p := range peers {
		s := &Server{ID: p.id, Addr: net.JoinHostPort("127.0.0.1", p.clients), peers: peers, session: 3 * time.Second, commands: found}
		s.Access = c.Access
		s.dir = filepath.Join(dir, fmt.Sprint("node", p.id))
		if err := os.Mkdir(s.dir, 0o700); err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, s)
		c.seeds = append(c.seeds, s.Addr)
	}
	return c, nil
}

// start starts all servers, and stops them again if one fails.
func (c *Cluster) start() error {
	errs := make([]error, len(c.Nodes))
	var starting sync.WaitGroup
	for i, s := range c.Nodes {
		starting.Go(func() {
			errs[i] = s.format()
			if errs[i] == nil {
				errs[i] = s.run()
			}
		})
	}
	starting.Wait()
	err := errors.Join(errs...)
	if err != nil {
		c.close()
	}
	return err
}

func (c *Cluster) close() {
	for _, s := range c.Nodes {
		s.close()
	}
}
