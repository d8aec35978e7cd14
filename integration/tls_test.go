package integration

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// secureConfig is playConfig with TLS = the lines below tls:.
func secureConfig(server *testredis.Server, tls string) string {
	return strings.NewReplacer("REPLICAS", "1", `{url: "REDIS"}`, `{url: "`+server.URL()+`", tls: {`+tls+`}}`).Replace(playConfig) +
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
	l := newLabOn(t, server, secureConfig(server, pairKeys(ca, own)))
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)

	code, stdout, stderr := l.run(binaries.stock, "publish", "--process=play", "--type=play.job", "--count=20", `--payload={"do":["RETRY","SUCCESS"]}`)
	if code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published := strings.Fields(stdout)
	l.awaitEmpty("play", 10*time.Second)

	// A renewed certificate in the same files is an edit of the endpoint.
	renewed := ca.Issue("renewed", time.Now().Add(time.Hour))
	for from, to := range map[string]string{renewed.Cert: own.Cert, renewed.Key: own.Key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	p.signal(syscall.SIGHUP)
	eventually(t, 10*time.Second, "the reload restarts what uses the certificate", func() bool {
		reloads := p.entries("config.reloaded")
		return len(reloads) == 1 && slices.Equal(reloads[0].Restarted, []string{"play"})
	})
	// A file that is missing is refused, and the old certificate goes on.
	if err := os.Remove(own.Key); err != nil {
		t.Fatal(err)
	}
	p.signal(syscall.SIGHUP)
	eventually(t, 10*time.Second, "the reload is refused", func() bool { return len(p.entries("config.refused")) == 1 })
	if faults := p.entries("config.fault"); len(faults) != 1 || !strings.Contains(faults[0].Fault, "tls.key can't be read") {
		t.Errorf("faults %+v", faults)
	}
	published = append(published, push(t, l.client, "play", "play.job", 20, func(int) string { return "{}" })...)
	l.awaitEmpty("play", 10*time.Second)
	p.stop(10 * time.Second)
	if duplicates := conserve(t, published, holds(t, l.client, "play"), l.readLedger); duplicates > 0 {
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
			l := newLabOn(t, server, test.config)
			for _, args := range [][]string{{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}} {
				if code, _, stderr := l.run(binaries.stock, args...); code != 78 || !strings.Contains(stderr, test.want) {
					t.Errorf("%s: exit code %d: %s", args, code, stderr)
				}
			}
		})
	}
}
