package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// addUser makes a user whose rights on the vhost are these patterns, and returns its
// URL.
func (b *rabbit) addUser(t *testing.T, name, password string, rights ...string) string {
	t.Helper()
	name += "-" + strings.ReplaceAll(b.vhost, "/", "")
	b.server.Ctl(t, "add_user", name, password)
	b.server.Ctl(t, append([]string{"set_permissions", "-p", b.vhost, name}, rights...)...)
	return "amqp://" + url.UserPassword(name, password).String() + "@" + b.server.Addr + "/" + url.PathEscape(b.vhost)
}

// useURL makes the lab's config reach the broker by another URL.
func (l *lab) useURL(b *rabbit, u string) {
	l.t.Helper()
	l.configure(strings.Replace(l.readConfig(), b.url, u, 1))
}

func TestRefusedLoginsRightsAndVhostsOfRabbitAre78AndSayWhatToChange(t *testing.T) {
	t.Parallel()
	b := newRabbit(t, testrabbit.V3, "quorum")
	reader := b.addUser(t, "reader", "secret", "^$", ".*", ".*")
	for name, test := range map[string]struct{ url, want string }{
		"a wrong password": {strings.Replace(reader, "secret", "wrong", 1), "correct user and password in the URL"},
		"no such vhost":    {"amqp://guest:guest@" + b.server.Addr + "/nowhere", "create the vhost"},
		"no right":         {reader, "has no right to it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newPlayFor(t, b, "1")
			l.useURL(b, test.url)
			verbs := [][]string{{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}}
			if name != "no right" { // what only reads needs no right to configure
				verbs = append(verbs, []string{"stats"}, []string{"dlq", "ls", "--process=play"})
			}
			for _, args := range verbs {
				if code, _, stderr := l.run(binaries.stock, args...); code != 78 || !strings.Contains(stderr, test.want) || strings.Contains(stderr, "wrong@") {
					t.Errorf("%s: exit code %d: %s", args, code, stderr)
				}
			}
		})
	}
}

func TestAQueueThatDiffersIsOneErrorThatNamesQueueAndArgument(t *testing.T) {
	t.Parallel()
	everyRabbit(t, func(t *testing.T, b *rabbit) {
		l := newPlayFor(t, b, "1")
		l.push("play", "play.job", 0, 1, func(int) string { return "{}" })
		plain := l.readConfig()
		for _, test := range []struct{ own, want string }{
			{"declare: passive", `queue \"play.dead\" does not exist`}, // the next one makes it
			{"arguments: {x-max-length: 7}", `queue \"play\" exists with another x-max-length`},
		} {
			l.configure(strings.Replace(plain, "amqp: {", "amqp: {"+test.own+", ", 1))
			if code, _, stderr := l.run(binaries.stock, "run", "--process=play"); code != 78 || !strings.Contains(stderr, test.want) {
				t.Errorf("%s: exit code %d, no %q in %s", test.own, code, test.want, stderr)
			}
		}
	})
}

func TestB52_PasswordsOfRabbitStayOutOfAllOutput(t *testing.T) {
	t.Parallel()
	b := newRabbit(t, testrabbit.V4, "quorum")
	good := b.addUser(t, "canary", passwordCanary, ".*", ".*", ".*")
	l := newLabFor(t, b, strings.ReplaceAll(adminConfig, "REPLICAS", "1"))
	plain := l.readConfig()
	check := func(where string, p *program) {
		t.Helper()
		for _, canary := range []string{passwordCanary, payloadCanary} {
			wantNoCanary(t, where+": stdout", p.stdout.String(), canary)
			wantNoCanary(t, where+": stderr", p.stderr.String(), canary)
		}
	}

	l.useURL(b, good)
	l.push("play", "play.job", 0, 2, func(i int) string {
		return []string{`{"do":["PANIC"],"secret":"` + payloadCanary + `"}`, `{"do":["FAIL"],"secret":"` + payloadCanary + `"}`}[i]
	})
	p := l.start(binaries.worker, nil, "run", "--process=play", "--log-level=debug")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 20*time.Second)
	eventually(t, 20*time.Second, "both jobs are dead letters", func() bool { return b.ready(t, "play.dead") == 2 })
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/"} {
		_, body := get(addr, path)
		wantNoCanary(t, path, body, passwordCanary)
		wantNoCanary(t, path, body, payloadCanary)
	}
	p.stop(10 * time.Second)
	check("a normal run", p)
	for _, d := range b.read(t, "play.dead") {
		wantNoCanary(t, "a dead letter's headers", fmt.Sprint(d.Headers), payloadCanary)
		wantNoCanary(t, "a dead letter's headers", fmt.Sprint(d.Headers), passwordCanary)
	}

	user, _, _ := strings.Cut(strings.TrimPrefix(good, "amqp://"), "@")
	wrong := "x" + user
	for name, u := range map[string]string{
		"refused":       "amqp://" + user + "@127.0.0.1:1/",
		"wrong":         strings.Replace(good, user, wrong, 1),
		"unparsable":    "amqp://user:" + passwordCanary + "@" + b.server.Addr + "zz:port%zz/",
		"several hosts": "amqp://" + wrong + "@127.0.0.1:1," + b.server.Addr + "/",
		"a parameter":   "amqp://" + user + "@" + b.server.Addr + "/?heartbeat=" + url.QueryEscape(passwordCanary),
		"management":    good + "\", management: \"http://" + user + "@127.0.0.1:1",
	} {
		l.configure(strings.Replace(plain, b.url, u, 1))
		for _, args := range talkative() {
			if name == "management" && args[0] == "run" { // it runs
				continue
			}
			p := l.start(binaries.worker, nil, args...)
			p.wait(30 * time.Second)
			check(name+": "+strings.Join(args[:min(2, len(args))], " "), p)
			if text := p.stdout.String() + p.stderr.String(); name == "refused" && args[0] == "stats" && !strings.Contains(text, "127.0.0.1:1") {
				t.Errorf("host and port are not readable any more: %s", text)
			}
		}
	}
}

func TestVerbsOnRabbitPublishCountPauseAndReplay(t *testing.T) {
	t.Parallel()
	everyRabbit(t, verbsOnRabbit)
}

func verbsOnRabbit(t *testing.T, b *rabbit) {
	l := newLabFor(t, b, strings.ReplaceAll(adminConfig, "REPLICAS", "1"))
	// With the default tiers nothing moves while it is counted.
	l.configure(strings.NewReplacer("127.0.0.1:0", freeAddress(t), "    delay_tiers: [1s, 5s]\n", "").Replace(l.readConfig()))
	run := l.verbs()
	// Published before any consumer has run.
	stdout, _ := run(0, "publish", "--process=play", "--type=play.job", "--count=300", `--payload={"big":9007199254740993}`)
	ids := strings.Fields(stdout)
	stored := b.read(t, "play")
	if len(stored) != len(ids) {
		t.Fatalf("%d messages are stored, want %d", len(stored), len(ids))
	}
	d := stored[0]
	if d.ContentType != "application/json" || d.DeliveryMode != 2 || d.MessageId != idOf(string(d.Body)) || d.Type != "play.job" || !strings.Contains(string(d.Body), "9007199254740993") {
		t.Errorf("a published message is %+v", d)
	}
	delayed := publishMore(t, run)
	if stats := l.stats(); stats.Ready == nil || *stats.Ready != 301 || stats.Delayed == nil || *stats.Delayed != 3 || stats.InFlight != nil || stats.Dead == nil || *stats.Dead != 0 {
		t.Errorf("stats without a host: %s", stats)
	}

	p := l.start(binaries.worker, nil, "run", "--process=play")
	eventually(t, 20*time.Second, "all jobs have run", func() bool { return len(results(l.readLedger(), "SUCCESS", "FAIL")) == 301 })
	eventually(t, 20*time.Second, "the host tells what AMQP does not", func() bool {
		s := l.stats()
		return s.Ready != nil && *s.Ready == 0 && s.Delayed != nil && *s.Delayed == 3 && s.InFlight != nil && *s.InFlight == 0 && *s.Dead == 1
	})
	pauseAndReplay(l, p, run, func() bool { return b.ready(t, "play.dead") == 1 }, delayed)
}

// queueStats is what stats says of a lab's one process.
type queueStats struct {
	Ready, Delayed, Dead, Lag *int
	InFlight                  *int `json:"in_flight"`
}

func (s queueStats) String() string {
	text, _ := json.Marshal(s)
	return string(text)
}

func (l *lab) stats() queueStats {
	l.t.Helper()
	code, stdout, stderr := l.run(binaries.stock, "stats", "-o", "json")
	var all []queueStats
	if err := json.Unmarshal([]byte(stdout), &all); code != 0 || err != nil || len(all) != 1 {
		l.t.Fatalf("stats: exit code %d, %v, %s", code, err, stderr)
	}
	return all[0]
}

func TestTheManagementAPITellsWhatAMQPDoesNot(t *testing.T) {
	t.Parallel()
	b := newRabbit(t, testrabbit.V4, "quorum")
	l := newPlayFor(t, b, "1")
	l.configure(strings.NewReplacer(b.url+`"`, b.url+`", management: "`+strings.Replace(b.server.Management(), "guest:guest@", "", 1)+`"`,
		"handler_timeout: 2s", "handler_timeout: 60s").Replace(l.readConfig()))
	l.run(binaries.stock, "publish", "--process=play", "--type=play.job", "--delay=1h", "--count=3")
	l.push("play", "play.job", 0, 4, func(int) string { return `{"ms":15000}` })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	l.awaitProcessing(4, nil)
	eventually(t, 20*time.Second, "the counts are there", func() bool {
		s := l.stats()
		return s.Delayed != nil && *s.Delayed == 3 && s.InFlight != nil && *s.InFlight == 4
	})
	p.kill()
	l.configure(strings.Replace(l.readConfig(), `management: "http://`, `management: "http://nobody:x@`, 1))
	if code, stdout, stderr := l.run(binaries.stock, "stats", "-o", "json"); code != 78 || !strings.Contains(stderr, "management") || !strings.Contains(stdout, `"dead": 0`) {
		t.Errorf("a refused login: exit code %d, %s, %s", code, stdout, stderr)
	}
}

func TestDeadLettersOfAProcessOnRabbitMayBeKeptOnRedis(t *testing.T) {
	t.Parallel()
	b := newRabbit(t, testrabbit.V4, "quorum")
	list := newRedis(testredis.Start(t))
	l := newPlayFor(t, b, "1")
	l.configure(strings.NewReplacer("transports:", "transports:\n  dead: {url: \""+list.url+"\"}",
		"queue: play", "queue: play\n    dead_letter: {driver: redis_list, transport: dead}").Replace(l.readConfig()))
	published := l.push("play", "play.job", 0, 2, func(i int) string { return []string{`{"do":["FAIL"]}`, `{}`}[i] })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	eventually(t, 20*time.Second, "the dead letter is on Redis", func() bool { return len(list.graves(t, "play")) == 1 })
	if dead := list.graves(t, "play")[0]; dead.id != published[0] || dead.reason != "failed" || dead.transport != "rabbit" {
		t.Errorf("the dead letter is %+v", dead)
	}
	if stats := l.stats(); stats.Dead == nil || *stats.Dead != 1 {
		t.Errorf("stats: %s", stats)
	}
	if code, stdout, stderr := l.run(binaries.stock, "dlq", "ls", "--process=play"); code != 0 || !strings.Contains(stdout, published[0]) {
		t.Errorf("dlq ls: exit code %d, %s, %s", code, stdout, stderr)
	}
	if code, _, stderr := l.run(binaries.stock, "dlq", "replay", "--process=play"); code != 0 {
		t.Errorf("dlq replay: exit code %d, %s", code, stderr)
	}
	eventually(t, 20*time.Second, "the replayed job has failed again", func() bool {
		return results(l.readLedger(), "FAIL")[published[0]] == 2 && len(list.graves(t, "play")) == 1
	})
	p.stop(10 * time.Second)
	if n := b.ready(t, "play") + b.ready(t, "play.dead"); n > 0 {
		t.Errorf("%d messages are left at RabbitMQ", n)
	}
}
