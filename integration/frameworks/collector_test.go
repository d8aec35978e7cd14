package frameworks

import (
	"compress/gzip"
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// connectTime is that of a service in another region.
const connectTime = 100 * time.Millisecond

// collector stands for the service of a monitoring add-on. It delays the TLS handshake, because the kernel would
// take the request of a plain connection at once, even from a process that is about to exit.
type collector struct {
	t      *testing.T
	bodies e2e.Buffer
	// env has the collector's addresses. It avoids OpenTelemetry's variables, with which the host would send its own spans.
	env []string
}

func startCollector(t *testing.T) *collector {
	t.Helper()
	c := &collector{t: t}
	server := httptest.NewUnstartedServer(http.HandlerFunc(c.receive))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		time.Sleep(connectTime)
		return nil, nil // The server's own config applies.
	}}
	server.StartTLS()
	t.Cleanup(server.Close)
	authority := filepath.Join(t.TempDir(), "collector.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	testenv.Must(t, os.WriteFile(authority, certificate, 0o600))
	c.env = []string{
		"SENTRY_DSN=" + strings.Replace(server.URL, "//", "//key@", 1) + "/1",
		"SPANS_URL=" + server.URL + "/v1/traces", "OBSERVE_ENDPOINT=" + server.URL,
		"SSL_CERT_FILE=" + authority, "REQUESTS_CA_BUNDLE=" + authority, "NODE_EXTRA_CA_CERTS=" + authority,
	}
	return c
}

func (c *collector) receive(w http.ResponseWriter, r *http.Request) {
	var body io.Reader = r.Body
	if r.Header.Get("Content-Encoding") == "gzip" {
		unpacked, err := gzip.NewReader(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		body = unpacked
	}
	text, err := io.ReadAll(body)
	if err == nil {
		_, _ = c.bodies.Write(text) // A buffer returns no error.
	}
}

// count returns the number of different texts that match a pattern in the requests so far.
func (c *collector) count(pattern string) int {
	matches := regexp.MustCompile(pattern).FindAllString(c.bodies.String(), -1)
	slices.Sort(matches)
	return len(slices.Compact(matches))
}

func (c *collector) await(pattern string, n int) {
	c.t.Helper()
	e2e.Eventually(c.t, Patience, "the collector has enough of: "+pattern, func() bool { return c.count(pattern) >= n })
}

// want is for the time after the senders have exited.
func (c *collector) want(pattern string, n int) {
	c.t.Helper()
	if got := c.count(pattern); got != n {
		c.t.Errorf("the collector has %d of %s, want %d", got, pattern, n)
	}
}
