package registry

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestTheNextURLIsTriedAndKept(t *testing.T) {
	t.Parallel()
	broken := newFake()
	broken.Fail(status(http.StatusInternalServerError))
	first := httptest.NewServer(broken)
	defer first.Close()
	fake := newFake()
	second := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password == "a,b" {
			fake.Answer(w, r)
		}
	}))
	defer second.Close()
	d := decoderFor(t, Options{URL: first.URL + " , " + strings.Replace(second.URL, "//", "//user:a,b@", 1)})
	mustDecode(t, d, order())
	mustDecode(t, d, core.Origin{Body: framed(keyID, "\x0e")})
	wantRequests(t, broken, 1)
}

func TestARotatedTokenAndFurtherHeadersAreSent(t *testing.T) {
	t.Parallel()
	fake := newFake()
	var sent atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent.Store(r.Header.Get("Authorization") + " " + r.Header.Get("Target-Sr-Cluster"))
		fake.Answer(w, r)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	d := Format().Wrap(&process{values: map[string]any{
		"schema_registry.url":        server.URL,
		"schema_registry.token":      "first",
		"schema_registry.token file": file,
		"schema_registry.headers":    map[string]any{"target-sr-cluster": "lsrc-1"},
	}}, nil)
	for _, c := range []struct {
		content string
		body    []byte
		want    string
	}{
		{"", framed(keyID, "\x0e"), "Bearer first lsrc-1"},
		{"second\n", framed(orderID, orderData), "Bearer second lsrc-1"},
	} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		mustDecode(t, d, core.Origin{Body: c.body})
		if sent.Load() != c.want {
			t.Errorf("the registry got %q, want %q", sent.Load(), c.want)
		}
	}
}
