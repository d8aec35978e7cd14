package stores

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestNewCommandsAndHostsWorkWithADeadNodeInTheURL(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, fail := range map[string]func(*testredis.Server){"refusing": (*testredis.Server).Kill, "silent": (*testredis.Server).Pause} {
		t.Run("Cluster/"+name, func(t *testing.T) {
			cluster := testredis.StartCluster(t, true)
			dead := cluster.Nodes[0]
			fail(dead)
			for _, node := range cluster.Nodes[1:] {
				client := node.Client()
				e2e.Eventually(t, limit, "the Cluster is healthy again", func() bool {
					slots := fmt.Sprint(client.ClusterSlots(t.Context()).Val()) //nolint:staticcheck // the drivers use this command
					return !strings.Contains(slots, dead.Addr) && strings.Contains(client.ClusterInfo(t.Context()).Val(), "cluster_state:ok")
				})
			}
			for position := range 3 {
				addrs := slices.Insert([]string{cluster.Nodes[1].Addr, cluster.Nodes[2].Addr}, position, dead.Addr)
				checkNewPrograms(t, "redis+cluster://"+strings.Join(addrs, ","))
			}
		})
		t.Run("Sentinel/"+name, func(t *testing.T) {
			watched := testredis.StartSentinel(t)
			fail(watched.Sentinels[1])
			checkNewPrograms(t, watched.URL())
		})
	}
}

// checkNewPrograms keeps the queue and both stores at url.
func checkNewPrograms(t *testing.T, url string) {
	l := newLab(t, idempotency)
	l.Edit(l.Server.URL(), url)
	l.store("state", url)
	l.store("tracking", url)
	id := l.Publish("--meta=uniqueKey=" + strings.ReplaceAll(url, ",", ""))
	l.Command("stats")
	l.Command("jobs", "show", id)
	host := l.Work()
	l.AwaitSuccess(limit, id)
	host.Stop(limit)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{id})
}
