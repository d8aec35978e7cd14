package delivery

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	passwordCanary = "canary/pass word+1"
	payloadCanary  = "canary-in-the-payload"
)

// wantNoCanary fails the test when text holds the canary in any of its disguises.
func wantNoCanary(t *testing.T, where, text, canary string) {
	t.Helper()
	for name, disguise := range map[string]string{
		"plain": canary, "query-escaped": url.QueryEscape(canary), "path-escaped": url.PathEscape(canary),
		"user-escaped": strings.TrimPrefix(url.UserPassword("", canary).String(), ":"),
		"base64":       base64.StdEncoding.EncodeToString([]byte(canary)),
	} {
		if strings.Contains(text, disguise) {
			t.Errorf("%s holds the %s canary:\n%s", where, name, text)
		}
	}
}

func TestPasswordsAndPayloadsStayOutOfAllOutput(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	closed := e2e.FreeAddress(t)
	l := e2e.NewRedisAdmin(t)
	server := l.Server
	if err := l.Client.ConfigSet(t.Context(), "requirepass", passwordCanary).Err(); err != nil {
		t.Fatal(err)
	}
	client := redis.NewClient(&redis.Options{Addr: server.Addr, Password: passwordCanary})
	t.Cleanup(func() { client.Close() })
	l = e2e.NewRedisLabAt(t, server.URL(), client, "")
	good := "redis://" + url.UserPassword("default", passwordCanary).String() + "@" + server.Addr + "/0"
	configure := func(u string) {
		l.Configure(strings.NewReplacer("REDIS", u, "REPLICAS", "1").Replace(e2e.AdminConfig))
	}
	check := func(where string, p *e2e.Program) {
		t.Helper()
		for _, canary := range []string{passwordCanary, payloadCanary} {
			wantNoCanary(t, where+": stdout", p.Stdout.String(), canary)
			wantNoCanary(t, where+": stderr", p.Stderr.String(), canary)
		}
	}

	configure(good)
	l.Push("play", "play.job", 0, 2, func(i int) string {
		return []string{`{"do":["PANIC"],"secret":"` + payloadCanary + `"}`, `{"do":["FAIL"],"secret":"` + payloadCanary + `"}`}[i]
	})
	p := l.Start(e2e.Worker, nil, "run", "--process=play", "--log-level=debug")
	addr := p.AdminAddr()
	e2e.AwaitReadiness(t, addr, http.StatusOK, 10*time.Second)
	e2e.Eventually(t, 20*time.Second, "both jobs are dead letters", func() bool { return len(l.Contents("play").Dead) == 2 })
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/"} {
		_, body := e2e.Get(addr, path)
		wantNoCanary(t, path, body, passwordCanary)
		wantNoCanary(t, path, body, payloadCanary)
	}
	p.Stop(10 * time.Second)
	check("a normal run", p)
	for i := range int64(2) {
		var record struct{ Error, Reason, Queue, Process, Transport string }
		readDeadLetter(l, "play", i, &record)
		text := strings.Join([]string{record.Error, record.Reason, record.Queue, record.Process, record.Transport}, " ")
		wantNoCanary(t, "a dead letter's metadata", text, payloadCanary)
		wantNoCanary(t, "a dead letter's metadata", text, passwordCanary)
	}

	host, _, _ := strings.Cut(server.Addr, ":")
	secret := url.UserPassword("default", passwordCanary).String()
	for name, u := range map[string]string{
		"refused":       "redis://" + secret + "@" + closed + "/0",
		"wrong":         "redis://" + url.UserPassword("default", "x"+passwordCanary).String() + "@" + server.Addr + "/0",
		"unparsable":    "redis://default:" + passwordCanary + "@" + host + ":port%zz/0",
		"several hosts": "redis+cluster://" + secret + "@" + server.Addr + "," + server.Addr + "/",
		"no sentinels":  "redis+sentinel://" + secret + "@" + closed + "," + e2e.FreeAddress(t) + "/?master=m&sentinel_password=" + url.QueryEscape(passwordCanary),
		"no master":     "redis+sentinel://" + secret + "@" + closed + "/?sentinel_password=" + url.QueryEscape(passwordCanary),
	} {
		configure(u)
		for _, args := range talkative() {
			p := l.Start(e2e.Worker, nil, args...)
			p.Wait(30 * time.Second)
			check(name+": "+strings.Join(args[:min(2, len(args))], " "), p)
			if text := p.Stdout.String() + p.Stderr.String(); name == "refused" && args[0] == "stats" && !strings.Contains(text, closed) {
				t.Errorf("host and port are not readable any more: %s", text)
			}
		}
	}
}

// talkative are calls that speak of a transport.
func talkative() [][]string {
	return [][]string{
		{"run", "--process=play", "--give-up-after=1s", "--log-level=debug"},
		{"stats", "--log-level=debug"},
		{"config", "check"},
		{"config", "show"},
		{"list"},
		{"publish", "--process=play", "--type=play.job", `--payload={"secret":"` + payloadCanary + `"}`},
		{"dlq", "ls", "--process=play"},
	}
}

func readDeadLetter(l *e2e.Lab, queue string, index int64, into any) {
	l.T.Helper()
	body, err := l.Client.LIndex(l.T.Context(), "job:dead:{"+queue+"}", index).Bytes()
	if err != nil {
		l.T.Fatalf("read dead letter %d: %v", index, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		l.T.Fatalf("dead letter %s: %v", body, err)
	}
}
