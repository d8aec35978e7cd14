package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestVerbsOnKafkaPublishCountPauseAndReplay(t *testing.T) {
	t.Parallel()
	b := newKafka(t)
	l := newLabFor(t, b, strings.ReplaceAll(adminConfig, "REPLICAS", "1"))
	// With the default tiers nothing moves while it is counted.
	l.configure(strings.NewReplacer("127.0.0.1:0", freeAddress(t), "    delay_tiers: [1s, 5s]\n", "").Replace(l.readConfig()))
	run := l.verbs()
	// Published before any consumer has run, with a key each.
	stdout, _ := run(0, "publish", "--process=play", "--type=play.job", "--count=300", `--payload={"big":9007199254740993}`, "--meta", "partitionKey=customer-7")
	stored := b.server.Records(t, b.topic("play"))
	if ids := strings.Fields(stdout); len(stored) != len(ids) {
		t.Fatalf("%d records are stored, want %d", len(stored), len(ids))
	}
	for _, r := range stored {
		if string(r.Key) != "customer-7" || !strings.Contains(string(r.Value), "9007199254740993") {
			t.Fatalf("a published record is %s: %s", r.Key, r.Value)
		}
	}
	delayed := publishMore(t, run)
	if stats := l.stats(); stats.String() != `{"Ready":301,"Delayed":3,"Dead":0,"Lag":301,"in_flight":null}` {
		t.Errorf("stats without a host: %s", stats)
	}

	p := l.start(binaries.worker, nil, "run", "--process=play")
	eventually(t, 30*time.Second, "all jobs have run", func() bool { return len(results(l.readLedger(), "SUCCESS", "FAIL")) == 301 })
	eventually(t, 20*time.Second, "all are counted as ended", func() bool {
		s := l.stats()
		return *s.Ready == 0 && *s.Lag == 0 && *s.Delayed == 3 && *s.Dead == 1 && s.InFlight != nil && *s.InFlight == 0
	})
	pauseAndReplay(l, p, run, func() bool { return len(b.graves(t, "play")) == 1 }, delayed)
	var listed []struct{ Capabilities map[string]any }
	stdout, _ = run(0, "list", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &listed); err != nil || len(listed) != 1 || listed[0].Capabilities["order_key"] != "native" {
		t.Errorf("list: %v, %s", err, stdout)
	}
}

func TestAGracefulStopGivesJobsBackToKafkaUncharged(t *testing.T) {
	t.Parallel()
	t.Run("group", func(t *testing.T) {
		t.Parallel()
		stopsGivingBack(t, newKafka(t))
	})
	t.Run("share group", func(t *testing.T) {
		t.Parallel()
		stopsGivingBack(t, newKafkaShare(t, 2))
	})
}

// stopsGivingBack stops a worker whose jobs take longer than it may wait.
func stopsGivingBack(t *testing.T, b *kafka) {
	t.Helper()
	l := newPlayFor(t, b, "1")
	l.configure(strings.NewReplacer("shutdown_timeout: 5s", "shutdown_timeout: 300ms", "handler_timeout: 2s", "handler_timeout: 60s").Replace(l.readConfig()))
	published := l.push("play", "play.job", 0, 30, func(int) string { return `{"ms":30000}` })
	var known map[string]bool
	for range 3 {
		p := l.start(binaries.worker, nil, "run", "--process=play")
		known = l.awaitProcessing(8, known)
		p.stop(10 * time.Second)
		h := l.holds("play")
		sameIDs(t, "jobs that are back", h.ready, published)
		if len(h.delayed)+len(h.dead) > 0 {
			t.Errorf("%d jobs are delayed, %d dead", len(h.delayed), len(h.dead))
		}
	}
	for _, r := range append(b.server.Records(t, b.topic("play")), b.server.Records(t, b.due("play"))...) {
		if want := envelope(idOf(string(r.Value)), "play.job", `{"ms":30000}`); string(r.Value) != want {
			t.Errorf("a job came back as %s, want %s", r.Value, want)
		}
	}
}

func TestWhatAProcessOnKafkaAsksForAndThisVersionHasNotIs78(t *testing.T) {
	t.Parallel()
	l := newPlayFor(t, newKafka(t), "1")
	plain := l.readConfig()
	for own, want := range map[string]string{
		"mode: share, static_id: a": ":8: processes.play.kafka.static_id keeps partitions",
		"retry_order: loose":        ":8: processes.play.kafka.retry_order must be relaxed or strict",
		"gruop: x":                  `:8: unknown key "gruop" in processes.play.kafka; did you mean "group"?`,
	} {
		l.configure(strings.Replace(plain, "kafka: {group", "kafka: {"+own+", group", 1))
		for _, args := range [][]string{{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}} {
			if code, _, stderr := l.run(binaries.stock, args...); code != 78 || !strings.Contains(stderr, want) {
				t.Errorf("%s: %v: exit code %d: %s", own, args, code, stderr)
			}
		}
	}
}

// TestB52_… also has every way to be refused: on a server that asks for logins.
func TestB52_LoginsAndTLSOfKafkaWorkOrAre78AndPasswordsStayOutOfAllOutput(t *testing.T) {
	t.Parallel()
	s := testkafka.StartSecured(t)
	s.AddUser(t, "worker", passwordCanary)
	s.AddUser(t, "nobody", passwordCanary)
	s.Allow(t, "worker", testkafka.Right{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: []string{"play*"}, Groups: []string{"play*"}, TxnIDs: []string{"play*"}})
	b := newKafkaOn(t, s.Server)
	l := newLabFor(t, b, strings.ReplaceAll(adminConfig, "REPLICAS", "1"))
	plain := l.readConfig()
	use := func(url string, ca *testcert.CA) {
		t.Helper()
		url += `"`
		if ca != nil {
			url += ", tls: {ca: '" + ca.File + "'}"
		}
		l.configure(strings.Replace(plain, b.url+`"`, url, 1))
	}
	tls := func(user, password string) string {
		return testkafka.URL("kafka+tls", s.SASLTLS, user, password, "sasl=scram-sha-512")
	}

	use(tls("worker", passwordCanary), s.CA)
	code, stdout, stderr := l.run(binaries.stock, "publish", "--process=play", "--type=play.job", "--count=20", `--payload={"do":["RETRY","FAIL"],"secret":"`+payloadCanary+`"}`)
	if code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published := strings.Fields(stdout)
	if code, stdout, stderr = l.run(binaries.stock, "publish", "--process=play", "--type=play.job", `--payload={"do":["PANIC"],"secret":"`+payloadCanary+`"}`); code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published = append(published, strings.Fields(stdout)...)
	check := func(where, text string) {
		t.Helper()
		wantNoCanary(t, where, text, passwordCanary)
		wantNoCanary(t, where, text, payloadCanary)
	}
	p := l.start(binaries.worker, nil, "run", "--process=play", "--log-level=debug")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 30*time.Second)
	l.awaitEmpty("play", 30*time.Second)
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/"} {
		_, body := get(addr, path)
		check(path, body)
	}
	p.stop(10 * time.Second)
	sameIDs(t, "dead letters", onceEach(b, l.holds("play").dead), published)
	check("the output of a run", p.stdout.String()+p.stderr.String())
	for _, r := range b.server.Records(t, b.dead("play")) {
		check("a dead letter's headers", fmt.Sprint(r.Headers))
		for _, h := range r.Headers {
			check("the header "+h.Key+" of a dead letter", string(h.Value))
		}
	}

	other := testcert.NewCA(t)
	for name, test := range map[string]struct {
		url  string
		ca   *testcert.CA
		code int
		want string
	}{
		"a wrong password":         {tls("worker", "x"+passwordCanary), s.CA, 78, "check user, password and sasl"},
		"no login":                 {testkafka.URL("kafka", s.SASL, "", "", ""), nil, 78, "put user and password into the transport's URL"},
		"TLS to a plain port":      {testkafka.URL("kafka+tls", s.Addr, "", "", ""), s.CA, 78, "use the port where it does"},
		"no TLS to a port with it": {testkafka.URL("kafka", s.SASLTLS, "worker", passwordCanary, ""), nil, 78, "use kafka+tls://"},
		"no right":                 {tls("nobody", passwordCanary), s.CA, 78, "the user lacks"},
		"another CA":               {tls("worker", passwordCanary), other, 78, "set tls.ca of the transport"},
		"nobody there":             {testkafka.URL("kafka", "127.0.0.1:1", "worker", passwordCanary, ""), nil, 69, "127.0.0.1:1"},
		"one of two there":         {testkafka.URL("kafka+tls", "127.0.0.1:1,"+s.SASLTLS, "worker", "x"+passwordCanary, "sasl=scram-sha-512"), s.CA, 78, "check user, password and sasl"},
		"no URL":                   {"kafka://worker:" + passwordCanary + "@" + s.SASL + ":port%zz", nil, 78, "percent-encode special characters"},
	} {
		use(test.url, test.ca)
		for _, args := range [][]string{
			{"run", "--process=play", "--give-up-after=2s"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}, {"config", "show"},
		} {
			code, stdout, stderr := l.run(binaries.stock, args...)
			if args[0] != "config" && (code != test.code || !strings.Contains(stderr, test.want)) {
				t.Errorf("%s: %v: exit code %d: %s", name, args, code, stderr)
			}
			check(name+": "+strings.Join(args, " "), stdout+stderr)
		}
	}
}

func TestDeadLettersOfAProcessOnKafkaMayBeKeptOnRedis(t *testing.T) {
	t.Parallel()
	b := newKafka(t)
	list := newRedis(testredis.Start(t))
	l := newPlayFor(t, b, "1")
	l.configure(strings.Replace(l.readConfig(), "transports:", "transports:\n  dead: {url: \""+list.url+"\"}", 1))
	l.extend("dead_letter: {driver: redis_list, transport: dead}")
	published := l.push("play", "play.job", 0, 2, func(i int) string { return []string{`{"do":["FAIL"]}`, `{}`}[i] })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	dead := func() []grave { return list.graves(t, b.topic("play")) }
	eventually(t, 30*time.Second, "the dead letter is on Redis", func() bool { return len(dead()) == 1 })
	if d := dead()[0]; d.id != published[0] || d.reason != "failed" || d.transport != "kafka" {
		t.Errorf("the dead letter is %+v", d)
	}
	if stats := l.stats(); stats.Dead == nil || *stats.Dead != 1 {
		t.Errorf("stats: %s", stats)
	}
	if code, _, stderr := l.run(binaries.stock, "dlq", "replay", "--process=play"); code != 0 {
		t.Errorf("dlq replay: exit code %d, %s", code, stderr)
	}
	eventually(t, 30*time.Second, "the replayed job has failed again", func() bool {
		return results(l.readLedger(), "FAIL")[published[0]] == 2 && len(dead()) == 1
	})
	l.awaitEmpty("play", 10*time.Second)
	p.stop(10 * time.Second)
	if ids := l.holds("play"); len(ids.ready)+len(ids.delayed)+len(ids.dead) > 0 {
		t.Errorf("left at Kafka: %+v", ids)
	}
}
