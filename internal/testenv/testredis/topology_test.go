package testredis

import (
	"testing"
	"time"
)

func TestAClusterServesEverySlotAndItsReplicasTakeOver(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	c := StartCluster(t, true)
	t.Logf("formed in %s", time.Since(begin))
	client := c.Client()
	for _, key := range []string{"a", "b", "c", "d"} {
		if err := client.Set(t.Context(), key, key, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	old, _ := c.Owner("a")
	begin = time.Now()
	old.Kill()
	if now, _ := c.Owner("a"); now == old {
		t.Error("the dead node is still the owner")
	}
	t.Logf("taken over in %s", time.Since(begin))
}

func TestSentinelsReplaceAMasterThatWasKilled(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	w := StartSentinel(t)
	t.Logf("formed in %s", time.Since(begin))
	client := w.Client()
	if err := client.Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if err := client.Wait(t.Context(), 1, time.Second).Err(); err != nil {
		t.Fatal(err)
	}
	old := w.Master()
	begin = time.Now()
	old.Kill()
	w.Replace(old)
	t.Logf("replaced in %s", time.Since(begin))
	if got, err := client.Get(t.Context(), "k").Result(); got != "v" || err != nil {
		t.Errorf("got %q, %v from the new master", got, err)
	}
}
