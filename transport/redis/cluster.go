package redis

import (
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	goredis "github.com/redis/go-redis/v9"
)

// cluster knows the nodes of a Cluster. The client library's own cluster client
// repeats calls whose reply was lost, or follows no redirection: so this one asks
// whom it takes for a slot's owner, and the nodes themselves say who is.
//
// Every new connection brings the node's whole table; MOVED corrects one slot, and a
// node that does not answer loses all of its, until others name the owner.
type cluster struct {
	template goredis.Options
	seeds    []string
	waiters  *waiters

	mu     sync.Mutex
	nodes  map[string]*goredis.Client // by address
	known  []string                   // where to ask
	turn   int                        // of known
	spans  []span                     // the last table
	moved  map[int]string             // slot → owner, since then
	closed bool
}

// span is a run of slots with one owner.
type span struct {
	first, last int
	owner       string
}

// notClustered is what a server without Cluster mode answers.
const notClustered = "cluster support disabled"

// maxRedirects bounds the way of one call from node to node.
const maxRedirects = 5

func newCluster(o goredis.Options, seeds []string, w *waiters) *cluster {
	return &cluster{template: o, seeds: seeds, waiters: w, nodes: map[string]*goredis.Client{}, known: seeds, moved: map[int]string{}}
}

func (c *cluster) of(slot int) *goredis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.node(c.owner(slot))
}

// owner is the address to ask for a slot; where nobody has said it yet each call
// tries the next node. mu is held.
func (c *cluster) owner(slot int) string {
	if addr := c.told(slot); addr != "" {
		return addr
	}
	c.turn++
	return c.known[c.turn%len(c.known)]
}

// told is the address that the nodes gave for a slot; "" = none. mu is held.
func (c *cluster) told(slot int) string {
	if addr := c.moved[slot]; addr != "" {
		return addr
	}
	for _, s := range c.spans {
		if s.first <= slot && slot <= s.last {
			return s.owner
		}
	}
	return ""
}

// node is the client for an address. mu is held.
func (c *cluster) node(addr string) *goredis.Client {
	client := c.nodes[addr]
	if client == nil {
		o := c.template
		o.Addr = addr
		onConnect(&o, func(ctx context.Context, conn *goredis.Conn) error { return c.meet(ctx, conn, addr) })
		client = goredis.NewClient(&o)
		addHooks(client, &redirect{cluster: c, addr: addr})
		if c.closed {
			_ = client.Close()
		}
		c.nodes[addr] = client
	}
	return client
}

func (c *cluster) at(addr string) *goredis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.node(addr)
}

func (c *cluster) dial(ctx context.Context, slot int) (net.Conn, string, error) {
	c.mu.Lock()
	addr := c.owner(slot)
	c.mu.Unlock()
	conn, err := c.template.Dialer(ctx, "tcp", addr)
	if err != nil {
		c.forget(addr)
	}
	return conn, addr, err
}

func (c *cluster) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var first error
	for _, client := range c.nodes {
		if err := client.Close(); first == nil {
			first = err
		}
	}
	return first
}

// meet takes the table of a node that was connected to. One whose user may not ask
// for it is corrected by MOVED; a server that is no node is none of ours.
func (c *cluster) meet(ctx context.Context, conn *goredis.Conn, addr string) error {
	// Unlike CLUSTER SHARDS it has one address a node, that for connections like ours.
	slots := goredis.NewClusterSlotsCmd(ctx, "CLUSTER", "SLOTS")
	_ = conn.Process(ctx, slots)
	table, err := slots.Result()
	if err != nil {
		if isReply(err) && !strings.Contains(err.Error(), notClustered) {
			return nil
		}
		return err
	}
	asked, _, _ := net.SplitHostPort(addr)
	known, spans := map[string]bool{}, make([]span, 0, len(table))
	for _, seed := range c.seeds {
		known[seed] = true
	}
	for _, run := range table {
		for i, node := range run.Nodes {
			at := c.address(node.Addr, asked)
			known[at] = true
			if i == 0 { // the master
				spans = append(spans, span{run.Start, run.End, at})
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spans, c.known = spans, slices.Collect(maps.Keys(known))
	clear(c.moved)
	for gone, client := range c.nodes {
		if stats := client.PoolStats(); !known[gone] && gone != addr && stats.IdleConns == stats.TotalConns {
			_ = client.Close() // nobody asks a node that has left
			delete(c.nodes, gone)
		}
	}
	c.waiters.review(c.told)
	return nil
}

// address is a node's address as another node gives it: without a host it is the
// one of who was asked.
func (c *cluster) address(given, asked string) string {
	host, port, err := net.SplitHostPort(given)
	if err == nil && (host == "" || host == "?") {
		return net.JoinHostPort(asked, port)
	}
	return given
}

// forget takes the slots from a node that does not answer.
func (c *cluster) forget(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.moved, func(_ int, owner string) bool { return owner == addr })
	c.spans = slices.DeleteFunc(slices.Clone(c.spans), func(s span) bool { return s.owner == addr })
}

// learn corrects a slot's owner by a MOVED.
func (c *cluster) learn(answers []goredis.Cmder) bool {
	_, _, told := c.redirection(answers, "")
	return told
}

// redirection finds the first answer that names another node, and that node. What a
// MOVED says is kept.
func (c *cluster) redirection(answers []goredis.Cmder, from string) (first int, to *goredis.Client, told bool) {
	moved, ask := refusal(answers, "MOVED "), refusal(answers, "ASK ")
	first = moved
	if first < 0 || ask >= 0 && ask < first {
		first = ask
	}
	if first < 0 {
		return 0, nil, false
	}
	words := strings.Fields(answers[first].Err().Error()) // MOVED slot host:port
	if len(words) != 3 {
		return 0, nil, false
	}
	slot, err := strconv.Atoi(words[1])
	if err != nil {
		return 0, nil, false
	}
	asked, _, _ := net.SplitHostPort(from)
	addr := c.address(words[2], asked)
	c.mu.Lock()
	defer c.mu.Unlock()
	if first == moved && c.moved[slot] != addr {
		c.moved[slot] = addr
		c.waiters.review(c.told)
	}
	return first, c.node(addr), true
}

// redirect is a hook that follows the nodes' redirections.
type redirect struct {
	cluster *cluster
	addr    string // of the node
}

var _ goredis.Hook = (*redirect)(nil)

// followed marks calls that are already on their way from node to node.
type followed struct{}

// DialHook is part of goredis.Hook.
func (r *redirect) DialHook(next goredis.DialHook) goredis.DialHook { return next }

// ProcessHook is part of goredis.Hook.
func (r *redirect) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, cmd goredis.Cmder) error {
		err := next(ctx, cmd)
		cmd.SetErr(err) // else the client does it after the hooks
		return r.follow(ctx, []goredis.Cmder{cmd}, err)
	}
}

// ProcessPipelineHook is part of goredis.Hook.
func (r *redirect) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []goredis.Cmder) error {
		return r.follow(ctx, cmds, next(ctx, cmds))
	}
}

// follow makes commands, sent here with the result err, again where the nodes point.
func (r *redirect) follow(ctx context.Context, cmds []goredis.Cmder, err error) error {
	if err != nil && !isReply(err) && ctx.Err() == nil {
		r.cluster.forget(r.addr)
	}
	if err == nil && len(cmds) == 1 || ctx.Value(followed{}) != nil {
		return err
	}
	from := r.addr
	for range maxRedirects {
		first, to, told := r.cluster.redirection(cmds, from)
		if !told {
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
		_, _ = pipe.Exec(context.WithValue(ctx, followed{}, true))
		err = firstError(cmds)
	}
	return err
}
