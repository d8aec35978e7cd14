package integration

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// redisOutages are what only Redis has; args are of the server.
var redisOutages = []struct {
	outage
	args []string
}{
	{outage{fault: "loading its data", says: "LOADING", strike: func(t *testing.T, o *ordeal) {
		others := o.client.Pipeline()
		for i := range 3000 {
			others.Set(t.Context(), fmt.Sprintf("other:%d", i), "x", 0)
		}
		if _, err := others.Exec(t.Context()); err != nil {
			t.Fatal(err)
		}
		o.stop()
		o.restart(t)
	}}, []string{"--aof-use-rdb-preamble", "no", "--key-load-delay", "300", "--loading-process-events-interval-bytes", "1024"}},
	{outage{fault: "busy with another's script", says: "BUSY", strike: func(t *testing.T, o *ordeal) {
		end := o.server.Busy()
		o.lasts(t)
		end()
	}}, nil},
	{outage{fault: "unable to save", says: "MISCONF", strike: func(t *testing.T, o *ordeal) {
		dir := o.client.ConfigGet(t.Context(), "dir").Val()["dir"]
		if err := os.Mkdir(filepath.Join(dir, "taken"), 0o700); err != nil {
			t.Fatal(err)
		}
		o.set("dbfilename", "taken")
		o.save("err")
		o.lasts(t)
		o.set("dbfilename", "free.rdb")
		o.save("ok")
	}}, []string{"--enable-protected-configs", "yes", "--save", "3600 1000000"}},
	{outage{fault: "a replica for a while", says: "READONLY", strike: func(t *testing.T, o *ordeal) {
		o.client.Do(t.Context(), "REPLICAOF", "127.0.0.1", "1")
		o.lasts(t)
		o.client.Do(t.Context(), "REPLICAOF", "NO", "ONE")
	}}, nil},
	{outage{fault: "full of clients", says: "cannot be reached", strike: func(t *testing.T, o *ordeal) { // it hangs up before it is asked anything
		o.set("maxclients", "1")
		o.client.Do(t.Context(), "CLIENT", "KILL", "TYPE", "NORMAL") // and ours stays
		o.lasts(t)
		o.set("maxclients", "1000")
	}}, nil},
	{outage{fault: "killing every connection", strike: func(t *testing.T, o *ordeal) {
		for range 20 {
			o.client.Do(t.Context(), "CLIENT", "KILL", "TYPE", "NORMAL")
			<-time.After(50 * time.Millisecond)
		}
	}}, nil},
	{outage{fault: "without its scripts", strike: func(t *testing.T, o *ordeal) {
		for range 20 {
			o.client.ScriptFlush(t.Context())
			<-time.After(50 * time.Millisecond)
		}
	}}, nil},
}

func (l *lab) set(key, value string) {
	l.t.Helper()
	if err := l.client.ConfigSet(l.t.Context(), key, value).Err(); err != nil {
		l.t.Fatal(err)
	}
}

// save saves until the server says that it went so.
func (l *lab) save(want string) {
	l.t.Helper()
	eventually(l.t, 10*time.Second, "a save that ends with "+want, func() bool {
		l.client.BgSave(l.t.Context())
		return strings.Contains(l.client.Info(l.t.Context(), "persistence").Val(), "rdb_last_bgsave_status:"+want)
	})
}

func TestFlushingTheServerByAccidentEndsNoWorker(t *testing.T) {
	t.Parallel()
	l := newLab(t, strings.ReplaceAll(adminConfig, "REPLICAS", "2"))
	push(t, l.client, "play", "play.job", 300, func(int) string { return `{"ms":20}` })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	eventually(t, 10*time.Second, "the workers are at work", func() bool { return len(l.readLedger()) > 50 })
	if err := l.client.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)
	after := pushFrom(t, l.client, "play", "play.job", 300, 100, func(int) string { return `{"do":["RETRY","SUCCESS"]}` })
	eventually(t, 20*time.Second, "later jobs have run", func() bool { return done(l, after) })
	l.awaitEmpty("play", 10*time.Second)
	p.stop(10 * time.Second)
}

// done says whether each of these jobs has succeeded.
func done(l *lab, ids []string) bool {
	all := results(l.readLedger(), "SUCCESS")
	for _, id := range ids {
		if all[id] == 0 {
			return false
		}
	}
	return true
}

// faults are the log lines that are not about single jobs, for messages of failed tests.
func (p *program) faults() string {
	var lines []string
	for line := range strings.Lines(p.stderr.String()) {
		if !strings.Contains(line, `"msg":"job.`) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-20):], "")
}

func TestB29_DelayedJobsRunSoonAfterALongOutage(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t, durable...)
	l := newLabOn(t, server, strings.NewReplacer("REPLICAS", "1", "REDIS", server.URL()).Replace(playConfig))
	p := l.start(binaries.worker, nil, "run", "--process=play")
	push(t, l.client, "play", "play.job", 100, func(int) string { return "{}" })
	eventually(t, 10*time.Second, "the worker is at work", func() bool { return len(l.readLedger()) == 100 })
	for i := range 20 {
		due := float64(l.now().Add(3 * time.Second).UnixMilli())
		l.client.ZAdd(t.Context(), "dq:delay:{play}", redis.Z{Score: due, Member: envelope(fmt.Sprintf("late-%d", i), "play.job", "{}")})
	}
	server.Stop()
	<-time.After(6 * time.Second) // the pauses between its tries have grown
	server.Restart()
	back := time.Now()
	eventually(t, 10*time.Second, "the delayed jobs have run", func() bool { return len(l.readLedger()) == 120 })
	if took := time.Since(back); took > 5*time.Second {
		t.Errorf("they ran %s after the server was back", took)
	}
	p.stop(10 * time.Second)
}
