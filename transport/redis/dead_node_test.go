package redis

import (
	"context"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

func TestANewClientDoesNotWaitForASilentClusterNode(t *testing.T) {
	t.Parallel()
	w := newClusterFixture(t, false)
	silent := w.cluster.AddNode()
	silent.Pause()
	w.url += "," + silent.Addr
	d := w.driver(quick)
	for i := range int64(12) { // go-redis picks a node at random
		client := d.NewClient()
		ctx, cancel := context.WithTimeout(t.Context(), broker.CommandTimeout)
		count, err := client.Incr(ctx, "count").Result()
		cancel()
		client.Close()
		if err != nil || count != i+1 {
			t.Fatalf("call %d has counted %d: %v", i+1, count, err)
		}
	}
}

func TestAClientLeavesASentinelThatFallsSilent(t *testing.T) {
	t.Parallel()
	watched := testredis.StartSentinel(t)
	master := watched.Master().Client()
	w := &fixture{T: t, url: watched.URL()}
	client := w.driver(quick).NewClient()
	defer client.Close()
	id, err := client.ClientID(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	w.eventually("the client's sentinel is paused", func() bool {
		for _, sentinel := range watched.Sentinels {
			if strings.Contains(sentinel.Client().ClientList(t.Context()).Val(), " sub=2 ") {
				sentinel.Pause()
				return true
			}
		}
		return false
	})
	master.Do(t.Context(), "CLIENT", "KILL", "ID", id)
	err = client.Ping(t.Context()).Err()
	if err != nil {
		t.Error(err)
	}
}
