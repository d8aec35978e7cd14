package redis

import (
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// The servers change places without a lost reply: nothing but that tells the source to
// compare.
func TestAfterAFailoverThatBreaksNoCallWhatCameBackIsFound(t *testing.T) {
	t.Parallel()
	watched := testredis.StartSentinel(t)
	w := &world{T: t, raw: watched.Client(), keys: newKeys(binding(), Options{}.withDefaults()), url: watched.URL()}
	o := quick
	o.Lease, o.Sweep = time.Minute, time.Hour // no look for more jobs than there should be
	s, _ := w.open(o)
	w.push(job("undone claim"))
	w.receive(s, 1)
	w.awaitReplica()

	old := watched.Master()
	demoted := old.Client()
	asked := goredis.NewSentinelClient(&goredis.Options{Addr: watched.Sentinels[0].Addr})
	defer asked.Close()
	w.eventually("the sentinels begin a failover", func() bool {
		return asked.Failover(t.Context(), testredis.MasterName).Err() == nil || watched.Master() != old
	})
	w.eventually("the sentinels name another master", func() bool { return watched.Master() != old })
	w.raw = watched.Master().Client()
	processing := s.current.processing
	w.eventually("the new master takes the place of the old one", func() bool {
		return strings.Contains(demoted.Info(t.Context(), "replication").Val(), "role:slave")
	})
	w.raw.LPush(t.Context(), processing, job("undone settlement"))
	w.raw.LTrim(t.Context(), processing, 0, 0)
	back := w.receive(s, 1)
	if got := idsOf(w, back); got[0] != "undone settlement" {
		t.Errorf("received %q", got)
	}
	w.settleAll(s, core.VerdictDone, back...)
}
