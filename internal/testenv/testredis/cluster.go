package testredis

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// slots is the number of hash slots in a Cluster.
const slots = 16384

// Cluster is a Redis Cluster on loopback.
type Cluster struct {
	Nodes []*Server // the initial masters, then their replicas, if any

	t       testing.TB
	nodeIDs []string
}

// StartCluster runs three masters and, if asked for, one replica of each.
func StartCluster(t testing.TB, replicas bool, args ...string) *Cluster {
	t.Helper()
	testenv.Full(t)
	const masters = 3
	c := &Cluster{t: t}
	for range masters {
		c.startNode(args)
	}
	for i, node := range c.Nodes {
		first, last := i*slots/masters, (i+1)*slots/masters-1
		c.do(node, "CLUSTER", "SET-CONFIG-EPOCH", i+1)
		c.do(node, "CLUSTER", "ADDSLOTSRANGE", first, last)
	}
	if replicas {
		for range masters {
			c.startNode(args)
		}
	}
	for _, node := range c.Nodes[1:] {
		c.meet(node)
	}
	for i := masters; i < len(c.Nodes); i++ {
		c.retry(c.Nodes[i], "CLUSTER", "REPLICATE", c.nodeIDs[i-masters])
	}
	c.AwaitOK()
	return c
}

// startNode starts a node that has not joined the cluster yet.
func (c *Cluster) startNode(args []string) *Server {
	bus, err := testserver.FreePorts(1)
	if err != nil {
		c.t.Fatal(err)
	}
	node := Start(c.t, append([]string{"--cluster-enabled", "yes", "--cluster-node-timeout", "1000", "--cluster-port", bus[0],
		"--cluster-replica-validity-factor", "0", "--repl-diskless-sync-delay", "0"}, args...)...)
	c.Nodes = append(c.Nodes, node)
	c.nodeIDs = append(c.nodeIDs, c.do(node, "CLUSTER", "MYID").(string))
	return node
}

// AddNode adds a master without slots.
func (c *Cluster) AddNode(args ...string) *Server {
	c.t.Helper()
	node := c.startNode(args)
	c.meet(node)
	c.AwaitOK()
	return node
}

func (c *Cluster) meet(node *Server) {
	bus := node.args[5]
	c.do(c.Nodes[0], "CLUSTER", "MEET", "127.0.0.1", node.port(), bus)
}

// AwaitOK waits until every reachable node is in state ok, sees all nodes and is in sync.
func (c *Cluster) AwaitOK() {
	c.t.Helper()
	eventually(c.t, "the cluster is formed", func() error {
		for _, node := range c.Nodes {
			info, err := do(node, "CLUSTER", "INFO")
			if err != nil {
				continue
			}
			for _, want := range []string{"cluster_state:ok", fmt.Sprintf("cluster_known_nodes:%d", len(c.Nodes))} {
				if !strings.Contains(info.(string), want) {
					return fmt.Errorf("%s has no %s", node.Addr, want)
				}
			}
			replication, err := do(node, "INFO", "replication")
			if err != nil || strings.Contains(replication.(string), "master_link_status:down") {
				return fmt.Errorf("%s is not in sync", node.Addr)
			}
		}
		return nil
	})
}

// URL is the cluster as a transport's URL; it names the first node alone.
func (c *Cluster) URL() string { return "redis+cluster://" + c.Nodes[0].Addr }

// Client opens a client that is closed with the test.
func (c *Cluster) Client() *redis.ClusterClient {
	var addrs []string
	for _, node := range c.Nodes {
		addrs = append(addrs, node.Addr)
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// Owner returns a key's slot and the master that serves it.
func (c *Cluster) Owner(key string) (owner *Server, slot int) {
	c.t.Helper()
	eventually(c.t, "a master has the slot of "+key, func() error {
		for _, asked := range c.Nodes {
			n, err := do(asked, "CLUSTER", "KEYSLOT", key)
			if err != nil {
				continue
			}
			slot = int(n.(int64))
			if _, err := do(asked, "EXISTS", key); err == nil && strings.Contains(c.do(asked, "INFO", "replication").(string), "role:master") {
				owner = asked
				return nil
			}
		}
		return fmt.Errorf("no master serves it")
	})
	return owner, slot
}

// Replica returns the replica of the i-th master.
func (c *Cluster) Replica(i int) *Server { return c.Nodes[3+i] }

// BeginMove starts migrating a slot. Requests for keys that from does not have are redirected.
func (c *Cluster) BeginMove(slot int, from, to *Server) {
	c.t.Helper()
	c.do(to, "CLUSTER", "SETSLOT", slot, "IMPORTING", c.id(from))
	c.do(from, "CLUSTER", "SETSLOT", slot, "MIGRATING", c.id(to))
}

// EndMove migrates the slot's keys and assigns the slot to its new owner.
func (c *Cluster) EndMove(slot int, from, to *Server) {
	c.t.Helper()
	for more := true; more; {
		more = c.migrateKeys(slot, from, to, 100) > 0
	}
	c.awaitSameEpoch(from, to)
	for _, node := range append([]*Server{to, from}, c.Nodes...) {
		_, _ = do(node, "CLUSTER", "SETSLOT", slot, "NODE", c.id(to)) // replicas refuse it
	}
}

// awaitSameEpoch waits for gossip. A node that takes a slot outbids only the epochs that it knows. A late
// message of the old owner would otherwise win the slot back, and each would redirect to the other for ever.
func (c *Cluster) awaitSameEpoch(from, to *Server) {
	c.t.Helper()
	eventually(c.t, "the nodes agree on the epoch", func() error {
		own := c.epochIn(from, from)
		if known := c.epochIn(to, from); known != own {
			return fmt.Errorf("%s has the epoch %s, but %s knows %s", from.Addr, own, to.Addr, known)
		}
		return nil
	})
}

// epochIn returns the config epoch of a node, as far as the asked one knows.
func (c *Cluster) epochIn(asked, node *Server) string {
	c.t.Helper()
	const epochColumn = 6
	for line := range strings.Lines(c.do(asked, "CLUSTER", "NODES").(string)) {
		if strings.HasPrefix(line, c.id(node)) {
			return strings.Fields(line)[epochColumn]
		}
	}
	return ""
}

// Reshard moves every slot that has keys to the next master. It pauses after half of each slot's keys.
func (c *Cluster) Reshard(pause time.Duration) {
	c.t.Helper()
	const masters = 3
	owners := map[int]int{}
	for i, node := range c.Nodes[:masters] {
		for _, key := range c.do(node, "KEYS", "*{*").([]any) { // the other keys have a slot each
			owners[int(c.do(node, "CLUSTER", "KEYSLOT", key).(int64))] = i
		}
	}
	for slot, i := range owners {
		from, to := c.Nodes[i], c.Nodes[(i+1)%masters]
		c.BeginMove(slot, from, to)
		c.migrateKeys(slot, from, to, c.do(from, "CLUSTER", "COUNTKEYSINSLOT", slot).(int64)/2)
	}
	time.Sleep(pause)
	for slot, i := range owners {
		c.EndMove(slot, c.Nodes[i], c.Nodes[(i+1)%masters])
	}
}

// migrateKeys moves up to limit keys of a slot, and returns their number.
func (c *Cluster) migrateKeys(slot int, from, to *Server, limit int64) int {
	c.t.Helper()
	host, port, _ := net.SplitHostPort(to.Addr)
	keys := c.do(from, "CLUSTER", "GETKEYSINSLOT", slot, limit).([]any)
	if len(keys) > 0 {
		c.do(from, append([]any{"MIGRATE", host, port, "", 0, 5000, "KEYS"}, keys...)...)
	}
	return len(keys)
}

func (c *Cluster) id(node *Server) string {
	for i, one := range c.Nodes {
		if one == node {
			return c.nodeIDs[i]
		}
	}
	c.t.Fatalf("%s is not a node of the cluster", node.Addr)
	return ""
}

func (c *Cluster) do(node *Server, args ...any) any {
	c.t.Helper()
	reply, err := do(node, args...)
	if err != nil {
		c.t.Fatalf("%v at %s: %v", args, node.Addr, err)
	}
	return reply
}

// retry repeats a command that fails until gossip has reached the node.
func (c *Cluster) retry(node *Server, args ...any) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint(args...), func() error {
		_, err := do(node, args...)
		return err
	})
}

// do runs one command on a new connection.
func do(s *Server, args ...any) (any, error) {
	client := redis.NewClient(&redis.Options{Addr: s.Addr, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, DisableIdentity: true, Protocol: 2})
	defer client.Close()
	return client.Do(context.Background(), args...).Result()
}
