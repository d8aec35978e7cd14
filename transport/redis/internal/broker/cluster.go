package broker

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

// cluster routes commands in a Redis Cluster. It replaces go-redis's ClusterClient, which
// cannot follow redirections without also resending commands whose reply was lost.
//
// Every new connection reloads the slot map, and MOVED corrects a single slot. The slots
// of an unreachable node are unassigned until another node names their master.
type cluster struct {
	pool *Pool
	// anyNode takes the commands for unassigned slots. It has no connections of its own.
	anyNode *goredis.Client

	mu            sync.Mutex
	clientsByAddr map[string]*goredis.Client
	known         []string // seeds and discovered nodes
	next          int      // round-robin position in known
	// ranges is the slot map from the latest CLUSTER SLOTS.
	ranges []slotRange
	// moved has the master of each slot that a MOVED reply has named since then.
	moved  map[int]string
	closed bool
}

type slotRange struct {
	first, last int
	master      string
}

const (
	// clusterDisabled is part of a standalone server's reply to CLUSTER SLOTS.
	clusterDisabled = "cluster support disabled"
	maxRedirects    = 5
)

func newCluster(p *Pool) *cluster {
	c := &cluster{pool: p, clientsByAddr: map[string]*goredis.Client{}, known: p.Endpoint.Hosts, moved: map[int]string{}}
	c.anyNode = goredis.NewClient(&goredis.Options{
		Addr: "any node", PipelinePoolSize: -1, MaintNotificationsConfig: p.Endpoint.Options.MaintNotificationsConfig,
	})
	c.anyNode.AddHook(hook(c.sendToLiveNode))
	return c
}

func (c *cluster) ForSlot(slot int) *goredis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	addr := c.routeLocked(slot)
	if addr == "" {
		return c.anyNode
	}
	return c.clientLocked(addr)
}

func (c *cluster) ForAddr(addr string) *goredis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.clientLocked(addr)
}

func (c *cluster) node(slot int) (name string, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name = c.masterLocked(slot)
	return name, name != ""
}

// Masters returns a client for each server that has keys. A Cluster's are known once a command
// has connected to it.
func (p *Pool) Masters() []*goredis.Client {
	c, isCluster := p.Router.(*cluster)
	if !isCluster {
		return []*goredis.Client{p.ForSlot(0)}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	addrs := slices.Collect(maps.Values(c.moved))
	for _, r := range c.ranges {
		addrs = append(addrs, r.master)
	}
	slices.Sort(addrs)
	return slicex.Map(slices.Compact(addrs), c.clientLocked)
}

// routeLocked returns the master of a slot or else the only known node. It returns "" if a live node must be found first.
func (c *cluster) routeLocked(slot int) string {
	addr := c.masterLocked(slot)
	if addr == "" && len(c.known) == 1 {
		return c.known[0]
	}
	return addr
}

func (c *cluster) masterLocked(slot int) string {
	if addr := c.moved[slot]; addr != "" {
		return addr
	}
	for _, r := range c.ranges {
		if r.first <= slot && slot <= r.last {
			return r.master
		}
	}
	return ""
}

func (c *cluster) clientLocked(addr string) *goredis.Client {
	client := c.clientsByAddr[addr]
	if client == nil {
		o := c.pool.Endpoint.Options
		o.Addr = addr
		onConnect(&o, func(ctx context.Context, conn *goredis.Conn) error { return c.loadSlots(ctx, conn, addr) })
		client = goredis.NewClient(&o)
		connections := newNodePool(client, c.pool.Endpoint)
		client.AddHook(hook(func(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
			return c.followRedirects(ctx, addr, cmds, send(ctx, cmds))
		}))
		client.AddHook(limitBackground())
		client.AddHook(connections.limit(o.PoolSize))
		if c.closed {
			_ = client.Close()
		}
		c.clientsByAddr[addr] = client
	}
	return client
}

func (c *cluster) dial(ctx context.Context, slot int) (conn net.Conn, addr string, err error) {
	c.mu.Lock()
	addr = c.routeLocked(slot)
	c.mu.Unlock()
	if addr == "" {
		addr, err = c.findLiveNode(ctx)
		if err != nil {
			return nil, "", err
		}
	}
	conn, err = c.pool.Endpoint.Options.Dialer(ctx, "tcp", addr)
	if err != nil {
		c.unassign(addr)
	}
	return conn, addr, err
}

func (c *cluster) Close() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	_ = c.anyNode.Close()
	for _, client := range c.clientsByAddr {
		err = cmp.Or(err, client.Close())
	}
	return err
}

// loadSlots replaces the slot map with that of the node at addr. If the node denies the
// command, routing relies on MOVED.
func (c *cluster) loadSlots(ctx context.Context, conn *goredis.Conn, addr string) error {
	// Unlike CLUSTER SHARDS, this gives one address per node, matching the connection's type.
	slots := goredis.NewClusterSlotsCmd(ctx, "CLUSTER", "SLOTS")
	if err := conn.Process(ctx, slots); err != nil {
		if IsReply(err) && !strings.Contains(err.Error(), clusterDisabled) {
			return nil
		}
		return err
	}
	known, ranges := map[string]bool{}, []slotRange(nil)
	for _, seed := range c.pool.Endpoint.Hosts {
		known[seed] = true
	}
	for _, r := range slots.Val() {
		for i, node := range r.Nodes {
			nodeAddr := resolveAddr(node.Addr, addr)
			known[nodeAddr] = true
			if i == 0 { // the first node is the master
				ranges = append(ranges, slotRange{r.Start, r.End, nodeAddr})
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ranges = ranges
	c.known = slices.Collect(maps.Keys(known))
	clear(c.moved)
	for node, client := range c.clientsByAddr {
		if stats := client.PoolStats(); !known[node] && node != addr && stats.IdleConns == stats.TotalConns {
			_ = client.Close() // the node has left the Cluster
			delete(c.clientsByAddr, node)
		}
	}
	c.pool.rerouteBlocking(c.masterLocked)
	return nil
}

// resolveAddr completes an address without a host with the host of the node that sent it.
func resolveAddr(addr, sender string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && (host == "" || host == "?") {
		host, _, _ = net.SplitHostPort(sender)
		return net.JoinHostPort(host, port)
	}
	return addr
}

// unassign removes an unreachable node from the slot map.
func (c *cluster) unassign(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.moved, func(_ int, master string) bool { return master == addr })
	c.ranges = slices.DeleteFunc(c.ranges, func(r slotRange) bool { return r.master == addr })
}

func (c *cluster) redirected(cmds []goredis.Cmder) bool {
	_, to := c.findRedirect(cmds, "")
	return to != nil
}

// findRedirect returns the index and target of the first MOVED or ASK reply, or a nil
// target. MOVED also updates the slot map.
func (c *cluster) findRedirect(cmds []goredis.Cmder, from string) (first int, to *goredis.Client) {
	moved, ask := indexError(cmds, "MOVED "), indexError(cmds, "ASK ")
	first = moved
	askComesFirst := ask >= 0 && ask < first
	if first < 0 || askComesFirst {
		first = ask
	}
	if first < 0 {
		return 0, nil
	}
	words := strings.Fields(cmds[first].Err().Error()) // MOVED slot host:port
	if len(words) != 3 {
		return 0, nil
	}
	slot, err := strconv.Atoi(words[1])
	if err != nil {
		return 0, nil
	}
	addr := resolveAddr(words[2], from)
	c.mu.Lock()
	defer c.mu.Unlock()
	if first == moved && c.moved[slot] != addr {
		c.moved[slot] = addr
		c.pool.rerouteBlocking(c.masterLocked)
	}
	return first, c.clientLocked(addr)
}

// redirectingKey marks the context of resent commands, so that the hook does not recurse.
type redirectingKey struct{}

// followRedirects resends the commands that node from redirected. err is their result there.
func (c *cluster) followRedirects(ctx context.Context, from string, cmds []goredis.Cmder, err error) error {
	if err != nil && !IsReply(err) && ctx.Err() == nil {
		c.unassign(from)
	}
	if (err == nil && len(cmds) == 1) || ctx.Value(redirectingKey{}) != nil {
		return err
	}
	for range maxRedirects {
		first, to := c.findRedirect(cmds, from)
		if to == nil {
			return err
		}
		ask := strings.HasPrefix(cmds[first].Err().Error(), "ASK ")
		from = to.Options().Addr
		pipe := to.Pipeline()
		for _, cmd := range cmds[first:] {
			cmd.SetErr(nil)
			if ask {
				pipe.Do(ctx, "ASKING")
			}
			_ = pipe.Process(ctx, cmd)
		}
		_, _ = pipe.Exec(context.WithValue(ctx, redirectingKey{}, true))
		err = firstError(cmds)
	}
	return err
}
