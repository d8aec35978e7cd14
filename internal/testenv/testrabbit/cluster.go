package testrabbit

import (
	"sync"
	"testing"
)

// StartCluster runs n servers of the release as one cluster for this test alone:
// about 12 s for three on two CPUs, so that few tests should. Without the release
// on this machine the test is skipped, or fails where CONSUMER_REQUIRE_BROKERS
// names it.
func StartCluster(t testing.TB, release Release, n int) []*Server {
	t.Helper()
	first := Start(t, release)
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
