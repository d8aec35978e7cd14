package testrabbit

import (
	"sync"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// StartCluster runs a private cluster of n nodes. Use it sparingly: three nodes take about 12 s on
// two CPUs. For a missing release, see testserver.Missing.
func StartCluster(t testing.TB, release Release, n int) []*Server {
	t.Helper()
	first := Start(t, release)
	testserver.AdmitHeavy(t)
	nodes := []*Server{first}
	for range n - 1 {
		s, err := newServer(first.commands, t.TempDir(), first, "")
		if err != nil {
			t.Fatalf("start RabbitMQ: %v", err)
		}
		nodes = append(nodes, s)
	}
	errs := make([]error, n)
	var starting sync.WaitGroup
	for i, s := range nodes[1:] {
		t.Cleanup(s.close)
		starting.Go(func() { errs[i] = s.run() })
	}
	starting.Wait()
	for _, err := range errs {
		if err != nil {
			t.Fatalf("start RabbitMQ: %v", err)
		}
	}
	return nodes
}
