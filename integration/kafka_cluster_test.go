package integration

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

// feeder produces keyed jobs to a process on Kafka at a steady pace, whatever becomes of
// the brokers, until it is stopped.
type feeder struct {
	stop  context.CancelFunc
	ended chan struct{}

	mu        sync.Mutex
	confirmed []string // in the order of their numbers
	err       error
}

const feederKeys = 40

func feederKey(i int) string { return fmt.Sprint("key-", i%feederKeys) }

// feederJob is what the ith job does.
func feederJob(i int) string {
	switch {
	case i%50 == 7:
		return `{"do":["FAIL"],"ms":10}`
	case i%10 == 3:
		return `{"do":["RETRY","SUCCESS"],"ms":10}`
	}
	return `{"ms":10}`
}

func startFeeder(t *testing.T, b *kafka, queue string) *feeder {
	t.Helper()
	client := b.server.Client(t)
	feeding, stop := context.WithCancel(t.Context())
	f := &feeder{stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(f.ended)
		pace := time.NewTicker(50 * time.Millisecond)
		defer pace.Stop()
		for i := 0; f.err == nil; {
			select {
			case <-pace.C:
			case <-feeding.Done():
				return
			}
			var records []*kgo.Record
			var ids []string
			for range 5 {
				ids = append(ids, fmt.Sprintf("%s-%06d", queue, i))
				records = append(records, &kgo.Record{Topic: b.topic(queue), Key: []byte(feederKey(i)), Value: []byte(envelope(ids[len(ids)-1], "play.job", feederJob(i)))})
				i++
			}
			err := client.ProduceSync(t.Context(), records...).FirstErr()
			f.mu.Lock()
			f.confirmed, f.err = append(f.confirmed, ids...), err
			f.mu.Unlock()
		}
	}()
	return f
}

// jobs are the ids that are confirmed so far.
func (f *feeder) jobs(t *testing.T) []string {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		t.Fatalf("produce: %v", f.err)
	}
	return slices.Clone(f.confirmed)
}

// side is one process on the cluster under load.
type side struct {
	*lab
	b          *kafka
	host       *program
	addr       string
	feeder     *feeder
	goroutines int
	published  []string // by the binary itself
	protocol   string
	away       time.Duration // the longest time without a run after a strike
}

// startSide runs a process that makes its topics itself.
func startSide(t *testing.T, cluster *testkafka.Cluster, protocol string) *side {
	t.Helper()
	b := newKafkaOn(t, cluster.Nodes[0])
	s := &side{lab: newAdminFor(t, b), b: b, protocol: protocol}
	b.made[b.topic("play")] = true
	s.configure(strings.Replace(s.readConfig(), "session_timeout: 2s", "session_timeout: 6s, partitions: 6, protocol: "+protocol, 1))
	s.host = s.start(binaries.worker, nil, "run", "--process=play")
	s.addr = s.host.adminAddr()
	awaitReadiness(t, s.addr, http.StatusOK, 30*time.Second)
	s.feeder = startFeeder(t, b, "play")
	s.awaitRuns(t, 200, 30*time.Second)
	s.goroutines = goroutines(t, s.addr)
	return s
}

// awaitRuns waits until n more jobs are confirmed and all that were have run.
func (s *side) awaitRuns(t *testing.T, n int, limit time.Duration) {
	t.Helper()
	goal := len(s.feeder.jobs(t)) + n
	var confirmed []string
	eventually(t, limit, "jobs are confirmed", func() bool {
		confirmed = s.feeder.jobs(t)
		return len(confirmed) >= goal
	})
	eventually(t, limit, "they have run", func() bool {
		ran := map[string]bool{}
		for _, r := range s.readLedger() {
			ran[r.ID] = true
		}
		return !slices.ContainsFunc(confirmed, func(id string) bool { return !ran[id] })
	})
}

// TestNodesOfKafkaThatGoUnderLoadTakeNothingAlong ends the leaders of all jobs, moves
// leaders by elections, and ends the coordinator of the groups, for both protocols.
func TestNodesOfKafkaThatGoUnderLoadTakeNothingAlong(t *testing.T) {
	t.Parallel()
	const back = 30 * time.Second // until all that is confirmed runs again; on an idle machine a third
	cluster := testkafka.StartCluster(t, 3)
	sides := []*side{startSide(t, cluster, "classic"), startSide(t, cluster, "next")}
	hasReplicas(t, sides[0].b, 3, "2")
	hasReplicasAsConfigured(t, cluster)
	during := func(what string, strike func()) {
		t.Helper()
		struck := time.Now()
		var publishing []*program
		for _, s := range sides {
			publishing = append(publishing, s.start(binaries.stock, nil, "publish", "--process=play", "--type=play.job", "--count=100", "--delay=2s"))
		}
		strike()
		for i, s := range sides {
			s.awaitRuns(t, 50, back)
			awaitReadiness(t, s.addr, http.StatusOK, back)
			if code := publishing[i].wait(back); code != 0 {
				t.Errorf("publish while %s: exit code %d: %s", what, code, publishing[i].stderr.tail())
			}
			s.published = append(s.published, strings.Fields(publishing[i].stdout.String())...)
			away := resumed(s.readLedger(), struck, time.Now()).Sub(struck)
			s.away = max(s.away, away)
			t.Logf("%s: protocol %s is back after %s", what, s.protocol, away.Round(100*time.Millisecond))
		}
	}
	lead := func(node *testkafka.Server, topics func(s *side) []string) {
		for _, s := range sides {
			for _, topic := range topics(s) {
				cluster.Lead(t, topic, node.ID)
			}
		}
	}
	all := func(s *side) []string { return append(s.b.topics(t, "play"), s.b.dead("play")) }
	strikes := 0
	for range sized(1, 3) {
		for i, node := range cluster.Nodes[:sized(1, 3)] {
			switch i {
			case 0:
				during("the leaders are elected", func() { lead(node, all) })
				during("the coordinator is elected", func() { cluster.Lead(t, "__consumer_offsets", node.ID) })
				during("the leader of everything, and coordinator, is killed", node.Kill)
				withoutNode(t, sides)
			case 1:
				during("the coordinator is elected", func() { cluster.Lead(t, "__consumer_offsets", node.ID) })
				during("the coordinator is killed", node.Kill)
			case 2:
				during("a node is stopped", node.Stop)
			}
			strikes += 2
			node.Restart(t)
			cluster.AwaitInSync(t)
		}
	}
	for _, s := range sides {
		s.feeder.stop()
		<-s.feeder.ended
		isWhole(t, s, strikes)
	}
}

// withoutNode wants that verbs work and another process can start while a node is away.
func withoutNode(t *testing.T, sides []*side) {
	t.Helper()
	for i, s := range sides {
		for _, args := range [][]string{{"stats"}, {"dlq", "ls", "--process=play"}} {
			if code, _, stderr := s.run(binaries.stock, args...); code != 0 {
				t.Errorf("side %d: %v without a node: exit code %d: %s", i, args, code, stderr)
			}
		}
		another := s.start(binaries.worker, nil, "run", "--process=play")
		eventually(t, 30*time.Second, "another process is ready without a node", func() bool { return len(another.entries("process.ready")) == 1 })
		another.stop(20 * time.Second)
	}
}

// isWhole checks a side whose feeder has ended.
func isWhole(t *testing.T, s *side, strikes int) {
	t.Helper()
	name := "protocol " + s.protocol
	fed := s.feeder.jobs(t)
	s.awaitEmpty("play", time.Minute)
	awaitReadiness(t, s.addr, http.StatusOK, 10*time.Second)
	eventually(t, 30*time.Second, fmt.Sprintf("at most %d goroutines", s.goroutines+5), func() bool { return goroutines(t, s.addr) <= s.goroutines+5 })
	s.host.stop(20 * time.Second)
	h := s.holds("play")
	duplicates := conserve(t, slices.Concat(fed, s.published), h, s.readLedger)
	if h.waiting() > 0 {
		t.Errorf("%s: %d jobs are ready and %d delayed", name, len(h.ready), len(h.delayed))
	}
	var dead []string
	for i, id := range fed {
		if i%50 == 7 {
			dead = append(dead, id)
		}
	}
	sameIDs(t, name+": dead letters", onceEach(s.b, h.dead), dead)
	runs := slices.DeleteFunc(s.readLedger(), func(r run) bool { return !strings.HasPrefix(r.ID, "play-") || r.Result == "CANCELLED" })
	late, _ := firstRuns(t, runs, feederKey)
	if len(late) > 0 {
		t.Errorf("%s: %d jobs had their first run after a later one of their key, for example %s", name, len(late), late[0])
	}
	if limit := strikes * 2 * maxInFlight; duplicates > limit {
		t.Errorf("%s: %d duplicates, at most %d were in flight", name, duplicates, limit)
	}
	tell("three nodes, the leader killed", s.b.version()+", "+name, s.host.excuse(time.Time{}, time.Now(), ""), len(fed)+len(s.published), duplicates, s.away)
}

// hasReplicas wants as many of every topic of the queue play, and so many in sync before a
// record is confirmed.
func hasReplicas(t *testing.T, b *kafka, replicas int, inSync string) {
	t.Helper()
	all := b.list(t)
	for _, topic := range append(b.topics(t, "play"), b.dead("play"), b.dead("play")+".state") {
		if got := b.server.TopicConfigs(t, topic)["min.insync.replicas"]; got != inSync {
			t.Errorf("topic %s has min.insync.replicas %s, want %s", topic, got, inSync)
		}
		for _, p := range all[topic].Partitions {
			if len(p.Replicas) != replicas {
				t.Errorf("topic %s, partition %d has %d replicas, want %d", topic, p.Partition, len(p.Replicas), replicas)
			}
		}
	}
}

// hasReplicasAsConfigured has topics made with another kafka.replication than the default.
func hasReplicasAsConfigured(t *testing.T, cluster *testkafka.Cluster) {
	t.Helper()
	publish := []string{"publish", "--process=play", "--type=play.job"}
	for replicas, want := range map[int]int{1: 0, 2: 0, 5: 78} {
		b := newKafkaOn(t, cluster.Nodes[0])
		l := newPlayFor(t, b, "1")
		l.configure(strings.Replace(l.readConfig(), "kafka: {group", fmt.Sprintf("kafka: {replication: %d, group", replicas), 1))
		code, _, stderr := l.run(binaries.stock, publish...)
		if code != want || want != 0 && !strings.Contains(stderr, "kafka.replication") {
			t.Errorf("replication: %d: exit code %d: %s", replicas, code, stderr)
		}
		if want == 0 {
			hasReplicas(t, b, replicas, "1")
		}
	}
}
