package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// nextNodeDelay is how long a node may be silent before the next one is asked too.
const nextNodeDelay = 200 * time.Millisecond

// slotsAnswer is the result of CLUSTER SLOTS at one node.
type slotsAnswer struct {
	addr  string
	slots []goredis.ClusterSlot
	err   error
}

// askForSlots returns the answer of the first node that is up, or else the first failure. addrs must
// not be empty. The command only reads, so several nodes may run it.
func askForSlots(ctx context.Context, addrs []string, ask func(ctx context.Context, addr string) *goredis.ClusterSlotsCmd) slotsAnswer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan slotsAnswer, len(addrs))
	var failure error
	for unasked, failed := addrs, 0; failed < len(addrs); {
		if len(unasked) > 0 {
			addr := unasked[0]
			unasked = unasked[1:]
			go func() {
				slots, err := ask(ctx, addr).Result()
				answers <- slotsAnswer{addr: addr, slots: slots, err: err}
			}()
		}
		select {
		case answer := <-answers:
			if !isDown(answer.err) {
				return answer
			}
			failure = cmp.Or(failure, answer.err)
			failed++
		case <-time.After(nextNodeDelay):
		}
	}
	return slotsAnswer{err: failure}
}

// findLiveNode returns a node that answers. Each call starts with the next one in turn.
func (c *cluster) findLiveNode(ctx context.Context) (string, error) {
	c.mu.Lock()
	first := c.next % len(c.known)
	c.next++
	addrs := slices.Concat(c.known[first:], c.known[:first])
	c.mu.Unlock()
	answer := askForSlots(ctx, addrs, func(ctx context.Context, addr string) *goredis.ClusterSlotsCmd {
		return clusterSlots(ctx, c.ForAddr(addr))
	})
	if isDown(answer.err) {
		return "", answer.err
	}
	return answer.addr, nil
}

// sendToLiveNode is the hook of cluster.anyNode. It finds the node first, so the commands are sent only once.
func (c *cluster) sendToLiveNode(ctx context.Context, cmds []goredis.Cmder, _ goredis.ProcessPipelineHook) error {
	addr, err := c.findLiveNode(ctx)
	if err != nil {
		return failAll(cmds, err)
	}
	client := c.ForAddr(addr)
	if len(cmds) == 1 {
		return client.Process(ctx, cmds[0])
	}
	pipe := client.Pipeline()
	_ = pipe.BatchProcess(ctx, cmds...) // it only queues them
	_, err = pipe.Exec(ctx)
	return err
}

// errUseSlots makes go-redis fall back from CLUSTER SHARDS, which the documented ACL does not grant, to CLUSTER SLOTS.
var errUseSlots = errors.New("the driver reads the slot map with CLUSTER SLOTS")

// askSeedsToo returns a hook for the node at own of a ClusterClient. go-redis asks one node at a time
// for the slot map, so a silent one would use up the deadline of the command that needs the map.
func (e *Endpoint) askSeedsToo(own string) hook {
	others := slices.DeleteFunc(slices.Clone(e.Hosts), func(addr string) bool { return addr == own })
	addrs := append([]string{own}, others...)
	return func(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
		if len(cmds) > 1 {
			return send(ctx, cmds)
		}
		ask := func(ctx context.Context, addr string) *goredis.ClusterSlotsCmd {
			if addr != own {
				return e.readSlots(ctx, addr)
			}
			// A late reply must not change the caller's command.
			copied := goredis.NewClusterSlotsCmd(ctx, "cluster", "slots")
			_ = send(ctx, []goredis.Cmder{copied})
			return copied
		}
		switch cmd := cmds[0].(type) {
		case *goredis.ClusterShardsCmd:
			// If both commands fail, go-redis reports this one's error, which must therefore be the real one.
			cmd.SetErr(cmp.Or(askForSlots(ctx, addrs, ask).err, errUseSlots))
		case *goredis.ClusterSlotsCmd:
			answer := askForSlots(ctx, addrs, ask)
			cmd.SetVal(answer.slots)
			cmd.SetErr(answer.err)
		default:
			return send(ctx, cmds)
		}
		return cmds[0].Err()
	}
}

// readSlots asks a node over a connection of its own.
func (e *Endpoint) readSlots(ctx context.Context, addr string) *goredis.ClusterSlotsCmd {
	o := e.Options
	o.Addr = addr
	client := goredis.NewClient(&o)
	defer func() { _ = client.Close() }()
	return clusterSlots(ctx, client)
}

func clusterSlots(ctx context.Context, node *goredis.Client) *goredis.ClusterSlotsCmd {
	return node.ClusterSlots(ctx) //nolint:staticcheck // the routing uses this command; see loadSlots
}
