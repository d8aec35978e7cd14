package outage

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// outages are the faults that every kind of broker goes through.
var outages = []outage{
	{fault: "killed (-9), started again", strike: func(t *testing.T, o *ordeal) {
		o.Kill()
		o.lasts(t)
		o.Restart(t)
	}},
	{fault: "stopped, started again", strike: func(t *testing.T, o *ordeal) {
		o.Stop()
		o.lasts(t)
		o.Restart(t)
	}},
	{fault: "paused, then goes on", strike: func(t *testing.T, o *ordeal) {
		o.Pause(t)
		o.lasts(t)
		o.Resume(t)
	}},
	{fault: "disk full", strike: func(t *testing.T, o *ordeal) {
		o.FillDisk(t)
		o.lasts(t)
		o.FreeDisk(t)
	}},
	{fault: "out of memory", strike: func(t *testing.T, o *ordeal) {
		b, limited := o.Private.(e2e.MemoryLimited)
		if !limited {
			t.Skip("it has no limit of its own, and no alarm")
		}
		b.ExhaustMemory(t, true)
		<-time.After(2 * time.Second) // what only takes jobs may well work on
		b.ExhaustMemory(t, false)
	}},
	{fault: "link cut, new ones refused", link: true, strike: func(t *testing.T, o *ordeal) {
		o.link.Refuse(true)
		o.link.Cut()
		o.lasts(t)
		o.link.Refuse(false)
	}},
	{fault: "link stalled", link: true, strike: stall(testproxy.ToServer, testproxy.ToClient)},
	{fault: "link half open: no answer comes", link: true, strike: stall(testproxy.ToClient)},
	{fault: "link half open: nothing arrives", link: true, strike: stall(testproxy.ToServer)},
	{fault: "link slow: 50 ms more each way", link: true, strike: func(t *testing.T, o *ordeal) {
		o.link.Filter(func(testproxy.Chunk) testproxy.Action {
			<-time.After(50 * time.Millisecond)
			return testproxy.Pass
		})
		<-time.After(2 * time.Second)
		o.link.Filter(nil)
	}},
}

// stall is a link that carries nothing in these directions, and does not end.
func stall(directions ...testproxy.Direction) func(*testing.T, *ordeal) {
	return func(t *testing.T, o *ordeal) {
		for _, d := range directions {
			o.link.Stall(d)
		}
		o.lasts(t)
		for _, d := range directions {
			o.link.Resume(d)
		}
	}
}

// ledRabbit is three nodes, and a fault of the one that leads the queues, to which the
// worker is connected.
func ledRabbit(t *testing.T) (e2e.Private, outage) {
	nodes := testrabbit.StartCluster(t, testrabbit.V4, 3)
	b := e2e.NewRabbitMQOn(nodes[1].Vhost(t), "quorum")
	b.UseNode(nodes[0])
	for _, node := range nodes {
		b.Hosts = append(b.Hosts, node.Addr)
	}
	return b, outage{fault: "three nodes, the leader killed", mended: true, strike: func(*testing.T, *ordeal) {
		b.Kill()
		b.UseNode(nodes[1])
		<-time.After(2 * time.Second)
	}}
}
