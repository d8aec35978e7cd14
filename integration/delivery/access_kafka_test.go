package delivery

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

// The server asks for logins, so this also covers every way to be refused.
func TestKafkaLoginsAndTLSWorkOrExitWith78AndPasswordsStayOutOfAllOutput(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	closed := e2e.FreeAddress(t)
	s := testkafka.StartSecured(t)
	s.AddUser(t, "worker", passwordCanary)
	s.AddUser(t, "nobody", passwordCanary)
	s.Allow(t, "worker", testkafka.ACL{Operations: []kadm.ACLOperation{kadm.OpAll}, Topics: []string{"play*"}, Groups: []string{"play*"}, TxnIDs: []string{"play*"}})
	b := e2e.NewKafkaOn(t, s.Server)
	l := e2e.NewLab(t, e2e.LongSessions(b), strings.ReplaceAll(e2e.AdminConfig, "REPLICAS", "1"))
	plain := l.ReadConfig()
	use := func(url string, ca *testcert.CA) {
		t.Helper()
		url += `"`
		if ca != nil {
			url += ", tls: {ca: '" + ca.File + "'}"
		}
		l.Configure(strings.Replace(plain, b.URL()+`"`, url, 1))
	}
	tls := func(user, password string) string {
		return testkafka.URL("kafka+tls", s.SASLTLS, user, password, "sasl=scram-sha-512")
	}

	use(tls("worker", passwordCanary), s.CA)
	code, stdout, stderr := l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", "--count=20", `--payload={"do":["RETRY","FAIL"],"secret":"`+payloadCanary+`"}`)
	if code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published := strings.Fields(stdout)
	code, stdout, stderr = l.Run(e2e.Stock, "publish", "--process=play", "--type=play.job", `--payload={"do":["PANIC"],"secret":"`+payloadCanary+`"}`)
	if code != 0 {
		t.Fatalf("publish: exit code %d: %s", code, stderr)
	}
	published = append(published, strings.Fields(stdout)...)
	check := func(where, text string) {
		t.Helper()
		wantNoCanary(t, where, text, passwordCanary)
		wantNoCanary(t, where, text, payloadCanary)
	}
	p := l.Start(e2e.Worker, nil, "run", "--process=play", "--log-level=debug")
	addr := p.AdminAddr()
	e2e.AwaitReadiness(t, addr, http.StatusOK, 30*time.Second)
	l.AwaitEmpty("play", 30*time.Second)
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/"} {
		_, body := e2e.Get(addr, path)
		check(path, body)
	}
	p.Stop(10 * time.Second)
	e2e.SameIDs(t, "dead letters", e2e.OnceEach(b, l.Contents("play").Dead), published)
	check("the output of a run", p.Stdout.String()+p.Stderr.String())
	for _, r := range b.Server.Records(t, b.DeadTopic("play")) {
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
		"TLS to a plain port":      {testkafka.URL("kafka+tls", s.Addr, "", "", ""), s.CA, 78, "use its TLS port"},
		"no TLS to a port with it": {testkafka.URL("kafka", s.SASLTLS, "worker", passwordCanary, ""), nil, 78, "use kafka+tls://"},
		"no right":                 {tls("nobody", passwordCanary), s.CA, 78, "the user lacks"},
		"another CA":               {tls("worker", passwordCanary), other, 78, "set tls.ca of the transport"},
		"nobody there":             {testkafka.URL("kafka", closed, "worker", passwordCanary, ""), nil, 69, closed},
		"one of two there":         {testkafka.URL("kafka+tls", closed+","+s.SASLTLS, "worker", "x"+passwordCanary, "sasl=scram-sha-512"), s.CA, 78, "check user, password and sasl"},
		"no URL":                   {"kafka://worker:" + passwordCanary + "@" + s.SASL + ":port%zz", nil, 78, "percent-encode special characters"},
	} {
		use(test.url, test.ca)
		for _, args := range [][]string{
			{"run", "--process=play", "--give-up-after=2s"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}, {"config", "show"},
		} {
			code, stdout, stderr := l.Run(e2e.Worker, args...)
			if args[0] != "config" && (code != test.code || !strings.Contains(stderr, test.want)) {
				t.Errorf("%s: %v: exit code %d: %s", name, args, code, stderr)
			}
			check(name+": "+strings.Join(args, " "), stdout+stderr)
		}
	}
}
