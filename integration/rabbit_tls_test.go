package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestARabbitWithTLSLetsInByCertificateAndWhoIsNotTrustedReadsWhatToChange(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			ca, other := testcert.NewCA(t), testcert.NewCA(t)
			server, secure := testrabbit.StartTLS(t, release, ca)
			server.Ctl(t, "add_user", "worker", "unused")
			server.Ctl(t, "set_permissions", "worker", ".*", ".*", ".*")
			b := &rabbit{server: server, vhost: "/", url: server.URL(), kind: "quorum", declared: map[string]bool{}}
			l := newPlayFor(t, b, "1")
			plain := l.readConfig()
			endpoint := func(url, keys string) {
				if keys != "" {
					keys = ", tls: {" + keys + "}"
				}
				l.configure(strings.Replace(plain, `{url: "`+b.url+`"`, `{url: "`+url+`"`+keys, 1))
			}
			until := time.Now().Add(time.Hour)
			own, stranger, foreign := ca.Issue("worker", until), ca.Issue("stranger", until), other.Issue("worker", until)
			external := "amqps://" + secure + "/?auth_mechanism=external"

			endpoint(external, pairKeys(ca, own))
			if code, _, stderr := l.run(binaries.stock, "publish", "--process=play", "--type=play.job", "--count=20", `--payload={"do":["RETRY","SUCCESS"]}`); code != 0 {
				t.Fatalf("publish: exit code %d: %s", code, stderr)
			}
			p := l.start(binaries.worker, nil, "run", "--process=play")
			eventually(t, 30*time.Second, "all jobs have succeeded", func() bool { return len(results(l.readLedger(), "SUCCESS")) == 20 })
			p.stop(10 * time.Second)

			for name, test := range map[string]struct{ url, keys, want string }{
				"a certificate without a user": {external, pairKeys(ca, stranger), "refuses the login"},
				"another CA":                   {external, pairKeys(other, own), "set tls.ca of the transport"},
				"another name":                 {external, pairKeys(ca, own) + ", server_name: elsewhere", "set tls.server_name of the transport"},
				"a foreign certificate":        {external, pairKeys(ca, foreign), "set tls.cert and tls.key of the transport"},
				"no certificate":               {external, "ca: '" + ca.File + "'", "set tls.cert and tls.key of the transport"},
				"TLS to a plain port":          {"amqps://guest:guest@" + server.Addr + "/", pairKeys(ca, own), "use the port where the server speaks TLS"},
			} {
				endpoint(test.url, test.keys)
				for _, args := range [][]string{{"run", "--process=play"}, {"publish", "--process=play", "--type=x"}, {"stats"}, {"dlq", "ls", "--process=play"}} {
					if code, _, stderr := l.run(binaries.stock, args...); code != 78 || !strings.Contains(stderr, test.want) {
						t.Errorf("%s: %s: exit code %d: %s", name, args, code, stderr)
					}
				}
			}
		})
	}
}
