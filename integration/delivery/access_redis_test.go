package delivery

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestRefusedLoginsAndRightsAre78InEveryVerbAndSayWhatToChange(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisLab(t, e2e.PlayConfig)
	for _, args := range [][]any{
		{"ACL", "SETUSER", "narrow", "on", ">secret", "~*", "+@all", "-blmove", "-lpush", "-lrange", "-llen"},
		{"ACL", "SETUSER", "default", "off"},
	} {
		if err := l.Client.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct{ login, want string }{
		"a wrong password":  {"narrow:wrong@", "correct user and password in the URL"},
		"no password":       {"", "put user and password into the URL"},
		"a missing command": {"narrow:secret@", "ACL SETUSER"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := e2e.NewRedisLabOn(t, l.Server, "")
			l.Configure(strings.NewReplacer("REPLICAS", "1", "REDIS", strings.Replace(l.Server.URL(), "redis://", "redis://"+test.login, 1)).Replace(e2e.PlayConfig))
			for _, args := range [][]string{
				{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"},
			} {
				want := test.want
				if isOperator := args[0] == "stats" || args[0] == "dlq"; isOperator && want == "ACL SETUSER" {
					want = "give the redis user of this URL the ACL of its role"
				}
				if code, _, stderr := l.Run(e2e.Worker, args...); code != 78 || !strings.Contains(stderr, want) || strings.Contains(stderr, "wrong@") {
					t.Errorf("%s: exit code %d: %s", args, code, stderr)
				}
			}
		})
	}
}

// secureConfig is e2e.PlayConfig with TLS = the lines below tls:.
func secureConfig(server *testredis.Server, tls string) string {
	return strings.NewReplacer("REPLICAS", "1", `{url: "REDIS"}`, `{url: "`+server.URL()+`", tls: {`+tls+`}}`).Replace(e2e.PlayConfig) +
		"admin: {listen: \"127.0.0.1:0\"}\n"
}

func pairKeys(ca *testcert.CA, p testcert.Pair) string {
	return "ca: '" + ca.File + "', cert: '" + p.Cert + "', key: '" + p.Key + "'"
}

func TestAServerWithTLSAndClientCertificatesIsAServerLikeAnyOther(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	server := testredis.StartTLS(t, ca)
	own := ca.Issue("worker", time.Now().Add(time.Hour))
	l := e2e.NewRedisLabOn(t, server, secureConfig(server, pairKeys(ca, own)))
	p := l.StartPlay()
	addr := p.AdminAddr()
	e2e.AwaitReadiness(t, addr, http.StatusOK, 10*time.Second)

	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", "--count=20", `--payload={"do":["RETRY","SUCCESS"]}`)
	if code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published := strings.Fields(stdout)
	l.AwaitEmpty("play", 10*time.Second)

	// A renewed certificate in the same files is an edit of the endpoint.
	renewed := ca.Issue("renewed", time.Now().Add(time.Hour))
	for from, to := range map[string]string{renewed.Cert: own.Cert, renewed.Key: own.Key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	p.Signal(syscall.SIGHUP)
	e2e.Eventually(t, 10*time.Second, "the reload restarts what uses the certificate", func() bool {
		reloads := p.Entries("config.reloaded")
		return len(reloads) == 1 && slices.Equal(reloads[0].Restarted, []string{"play"})
	})
	// A file that is missing is refused, and the old certificate goes on.
	if err := os.Remove(own.Key); err != nil {
		t.Fatal(err)
	}
	p.Signal(syscall.SIGHUP)
	e2e.Eventually(t, 10*time.Second, "the reload is refused", func() bool { return len(p.Entries("config.refused")) == 1 })
	if faults := p.Entries("config.fault"); len(faults) != 1 || !strings.Contains(faults[0].Fault, "tls.key can't be read") {
		t.Errorf("faults %+v", faults)
	}
	published = append(published, l.Push("play", "play.job", 0, 20, func(int) string { return "{}" })...)
	l.AwaitEmpty("play", 10*time.Second)
	p.Stop(10 * time.Second)
	if duplicates := e2e.Conserve(t, published, l.Contents("play"), l.ReadLedger); duplicates > 0 {
		t.Errorf("%d duplicates", duplicates)
	}
}

func TestEndsThatDoNotTrustEachOtherSayWhatToChange(t *testing.T) {
	t.Parallel()
	ca, other := testcert.NewCA(t), testcert.NewCA(t)
	server := testredis.StartTLS(t, ca)
	own, foreign := ca.Issue("worker", time.Now().Add(time.Hour)), other.Issue("foreign", time.Now().Add(time.Hour))
	for name, test := range map[string]struct{ config, want string }{
		"another CA":            {secureConfig(server, pairKeys(other, own)), "set tls.ca of the transport"},
		"another name":          {secureConfig(server, pairKeys(ca, own)+", server_name: elsewhere"), "set tls.server_name of the transport"},
		"a foreign certificate": {secureConfig(server, pairKeys(ca, foreign)), "set tls.cert and tls.key of the transport"},
		"no certificate":        {secureConfig(server, "ca: '"+ca.File+"'"), "set tls.cert and tls.key of the transport"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := e2e.NewRedisLabOn(t, server, test.config)
			for _, args := range [][]string{{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}} {
				if code, _, stderr := l.Run(e2e.Worker, args...); code != 78 || !strings.Contains(stderr, test.want) {
					t.Errorf("%s: exit code %d: %s", args, code, stderr)
				}
			}
		})
	}
}

func TestAClusterIsRefusedWithOneSentenceWhereItIsNone(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Configure(strings.ReplaceAll(l.ReadConfig(), "redis://", "redis+cluster://"))
	l.Configure(strings.ReplaceAll(l.ReadConfig(), "/0\"", "\""))
	code, _, stderr := l.Run(e2e.Worker, "run", "--process=play")
	if code != 78 || !strings.Contains(stderr, "write redis:// for a standalone server") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
