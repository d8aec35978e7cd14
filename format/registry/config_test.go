package registry

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

type process struct {
	transport.Process
	values map[string]any
	errors []string
}

func (p *process) Value(key string) any { return p.values[key] }

func (p *process) TLS(key string) *tls.Config { return transport.Get[*tls.Config](p, key) }

func (p *process) File(key string) string { return transport.Get[string](p, key+" file") }

func (p *process) Errorf(key, format string, args ...any) {
	p.errors = append(p.errors, key+" "+fmt.Sprintf(format, args...))
}

func TestSectionConfiguresTheDecoder(t *testing.T) {
	t.Parallel()
	fake := newFake()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		username, password, _ := r.BasicAuth()
		if username == "ann" && password == "secret" {
			fake.Answer(w, r)
		}
	}))
	defer server.Close()
	p := &process{values: map[string]any{
		"schema_registry.url":      server.URL,
		"schema_registry.username": "ann",
		"schema_registry.password": "secret",
		"schema_registry.raw_keys": true,
		"schema_registry.tls":      server.Client().Transport.(*http.Transport).TLSClientConfig,
	}}
	job := mustDecode(t, Format().Wrap(p, nil), core.Origin{Body: framed(orderID, orderData), Key: string(framed(keyID, "\x0e"))})
	if string(job.Payload) != orderJSON || job.Meta.Get("key") != nil || p.errors != nil {
		t.Errorf("got %s with meta %s and errors %q", job.Payload, job.Meta.JSON(), p.errors)
	}

	p.values["schema_registry.token"] = "secret"
	Format().Wrap(p, nil)
	if !slices.Equal(p.errors, []string{"schema_registry.token excludes a username and password"}) {
		t.Errorf("got errors %q", p.errors)
	}
}
