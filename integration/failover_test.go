package integration

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// TestASentinelFailoverUnderLoadLosesNoConfirmedJob: publishers and a worker that
// want one replica's word, and a master that dies. The worker is not restarted.
func TestASentinelFailoverUnderLoadLosesNoConfirmedJob(t *testing.T) {
	t.Parallel()
	watched := testredis.StartSentinel(t)
	config := strings.NewReplacer("REPLICAS", "1", "sweep: 500ms", "sweep: 500ms, wait_replicas: 1").Replace(adminConfig)
	l := newLabAt(t, watched.URL(), watched.Client(), config)
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)

	var mu sync.Mutex
	var confirmed []string
	var refused, enough atomic.Bool
	var publishers sync.WaitGroup
	for range 2 {
		publishers.Go(func() {
			for !enough.Load() {
				p := l.start(binaries.stock, nil, "publish", "--process=play", "--type=play.job", `--payload={"ms":5}`, "--count=100")
				<-p.ended
				if p.cmd.ProcessState.ExitCode() != 0 {
					refused.Store(true)
				}
				mu.Lock()
				confirmed = append(confirmed, strings.Fields(p.stdout.String())...)
				mu.Unlock()
			}
		})
	}
	published := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(confirmed)
	}
	eventually(t, 20*time.Second, "jobs are published and run", func() bool { return published() > 300 && len(l.readLedger()) > 100 })

	old := watched.Master()
	version, struck := redisBroker{server: old}.version(), time.Now()
	old.Kill()
	awaitReadiness(t, addr, http.StatusServiceUnavailable, 10*time.Second)
	watched.Replace(old)
	// The only replica is the master now: until another is in sync nothing counts.
	eventually(t, 20*time.Second, "a publisher was told so", refused.Load)
	old.Restart()
	over := time.Now()
	awaitReadiness(t, addr, http.StatusOK, 20*time.Second)
	before := published()
	eventually(t, 20*time.Second, "publishing goes on", func() bool { return published() > before+200 })
	enough.Store(true)
	publishers.Wait()

	l.awaitEmpty("play", 30*time.Second)
	p.stop(10 * time.Second)
	duplicates := conserve(t, confirmed, holds(t, l.client, "play"), l.readLedger)
	if duplicates > maxInFlight {
		t.Errorf("%d duplicates, at most %d were in flight", duplicates, maxInFlight)
	}
	tell("master killed, Sentinel takes its replica", version, p.excuse(struck, over, ""), len(confirmed), duplicates, resumed(l.readLedger(), struck, over).Sub(over))
}

func TestAClusterIsRefusedWithOneSentenceWhereItIsNone(t *testing.T) {
	t.Parallel()
	l := newPlay(t, "1")
	l.configure(strings.ReplaceAll(l.readConfig(), "redis://", "redis+cluster://"))
	l.configure(strings.ReplaceAll(l.readConfig(), "/0\"", "\""))
	code, _, stderr := l.run(binaries.stock, "run", "--process=play")
	if code != 78 || !strings.Contains(stderr, "write redis:// for a server that is no Cluster") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
