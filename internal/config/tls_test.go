package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func secure(url, tls string) string {
	return fmt.Sprintf("transports:\n  r: {url: %q}\n  s:\n    url: %q\n    tls: {%s}\nprocesses:\n  p: {transport: s, queue: q}\n  other: {transport: r, queue: q}\n", "redis://127.0.0.1", url, tls)
}

func TestTLSFilesAreReadAtLoad(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	own := ca.Issue("own", time.Now().Add(time.Hour))
	c := mustLoad(t, secure("rediss://127.0.0.1", fmt.Sprintf("ca: %q, cert: %q, key: %q, server_name: redis", ca.File, own.Cert, "file:"+own.Key)), nil)
	got := c.Transports[1].TLS
	for part, pair := range map[string][2]string{"ca": {got.CA, ca.File}, "cert": {got.Cert, own.Cert}, "key": {got.Key, own.Key}} {
		if text, _ := os.ReadFile(pair[1]); strings.TrimSpace(pair[0]) != strings.TrimSpace(string(text)) {
			t.Errorf("%s is %q", part, pair[0])
		}
	}
	if got.ServerName != "redis" || got.Insecure {
		t.Errorf("server name %q, insecure %v", got.ServerName, got.Insecure)
	}
	for _, v := range c.Values() {
		if strings.Contains(v.Text, "PRIVATE KEY") {
			t.Errorf("%s shows the key", v.Key)
		}
	}
}

func TestInvalidTLSFilesStopOnlyTheirProcesses(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	own, old := ca.Issue("own", time.Now().Add(time.Hour)), ca.Issue("old", time.Now().Add(-time.Hour))
	for name, test := range map[string]struct{ tls, want string }{
		"missing":     {`ca: nowhere.pem`, "5: transports.s.tls.ca can't be read: DIR/nowhere.pem (no such file or directory); name a PEM file"},
		"a directory": {`ca: "."`, "5: transports.s.tls.ca can't be read: DIR (is a directory); name a PEM file"},
		"not PEM":     {fmt.Sprintf("ca: %q", own.Key), "5: transports.s.tls.ca has no certificate: name a file with the CA's certificate in PEM"},
		"without key": {fmt.Sprintf("cert: %q", own.Cert), "5: transports.s.tls.cert requires tls.key"},
		"mismatched":  {fmt.Sprintf("cert: %q, key: %q", own.Cert, old.Key), "5: transports.s.tls.cert and key are not a matching PEM key pair: "},
		"expired":     {fmt.Sprintf("cert: %q, key: %q", old.Cert, old.Key), "5: transports.s.tls.cert expired at "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := mustLoad(t, secure("rediss://127.0.0.1", test.tls), nil)
			errs, _ := c.Select([]string{"p"})
			want := strings.ReplaceAll(test.want, "DIR", filepath.Dir(c.Path))
			if got := linesOf(errs); len(got) != 1 || !strings.HasPrefix(got[0], want) {
				t.Errorf("errors %q, want %q", got, want)
			}
			if errs, warnings := c.Select([]string{"other"}); len(errs) > 0 || len(warnings) != 1 {
				t.Errorf("of the other process: errors %q, warnings %q", linesOf(errs), linesOf(warnings))
			}
		})
	}
}
