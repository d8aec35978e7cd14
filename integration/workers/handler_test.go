package workers

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func TestHTTPHandlerBehindATokenAndAPrivateCA(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	pair := ca.Issue("handler", time.Now().Add(time.Hour))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer hush-hush" || r.Host != "shop.test" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = fmt.Fprint(w, `{"status":"fail"}`) // ignored with result: code
	}))
	certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	l := e2e.NewRedisLab(t, config(oneAttempt, fmt.Sprintf(
		`{http: {url: %q, result: code, headers: {authorization: "Bearer hush-hush\n", Host: shop.test}, tls: {ca: %q, cert: %q, key: %q}}}`,
		server.URL, ca.File, pair.Cert, pair.Key)))
	l.Push("play", "t", 0, 1, payload(`{}`))
	p := l.Start(e2e.Stock, nil, "run", "--all")
	await(t, p, "job.done", 1)
	if _, metrics := e2e.Get(p.AdminAddr(), "/metrics"); !strings.Contains(metrics, `consumer_jobs_total{outcome="dead",process="play",type="*"} 0`) {
		t.Error("the counter of dead jobs does not start at 0")
	}
	p.Stop(patience)
	if _, shown, _ := l.Run(e2e.Stock, "config", "show"); !strings.Contains(shown, "authorization") || strings.Contains(shown+p.Stderr.String(), "hush-hush") {
		t.Errorf("want the header with a masked value:\n%s", shown)
	}
}

func TestInvalidHandlerSettingsAreRefused(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisLab(t, config(oneAttempt, "{log: {}}"))
	for handler, want := range map[string]string{
		`{worker: {count: 2}}`:                                          "has no command",
		`{worker: {command: [php], count: 0}}`:                          "count",
		`{http: {url: "http://localhost", tls: {insecure: true}}}`:      "https",
		`{http: {url: "http://localhost", headers: {"A b": c}}}`:        "header name",
		`{http: {url: "http://localhost", headers: {A: "hush\nB: c"}}}`: "control characters",
	} {
		l.Configure(l.Broker.Translate(config(oneAttempt, handler)))
		if code, out, _ := l.Run(e2e.Stock, "config", "check"); code != 78 || !strings.Contains(out, want) || strings.Contains(out, "hush") {
			t.Errorf("%s: exit %d: %s", handler, code, out)
		}
	}
}

func TestIsolatedCommandsHaveTheDefaultSIGPIPE(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisLab(t, config(oneAttempt+", isolation: os, handler_timeout: 30s", `{exec: {command: [sh, -c, "while :; do echo x; done | head -1"]}}`))
	l.Push("play", "t", 0, 1, payload(`{}`))
	p := l.Start(e2e.Stock, nil, "run", "--all")
	await(t, p, "job.done", 1)
	p.Stop(patience)
}
