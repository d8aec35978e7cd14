package integration

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

const adminConfig = playConfig + `
admin: {listen: "127.0.0.1:0"}
`

func newAdmin(t *testing.T) *lab {
	t.Helper()
	return newAdminFor(t, newRedis(testredis.Start(t)))
}

// adminAddr is where the program's admin address is, from its log.
func (p *program) adminAddr() string {
	p.t.Helper()
	var addr string
	eventually(p.t, 10*time.Second, "the admin address is in the log", func() bool {
		for line := range strings.Lines(p.stderr.String()) {
			var entry struct{ Msg, Addr string }
			if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "admin.listening" {
				addr = entry.Addr
			}
		}
		return addr != ""
	})
	return addr
}

// get returns the status and body of an admin page, 0 when nobody answers.
func get(addr, path string) (int, string) {
	client := http.Client{Timeout: 3 * time.Second}
	resp, err := client.Get("http://" + addr + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

func awaitReadiness(t *testing.T, addr string, want int, limit time.Duration) (body string) {
	t.Helper()
	eventually(t, limit, "readiness is "+http.StatusText(want), func() bool {
		var code int
		code, body = get(addr, "/readyz")
		return code == want
	})
	return body
}

func TestB53_ADeadSubscriptionIsNotReadyAndNamed(t *testing.T) {
	t.Parallel()
	l := newAdmin(t)
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)

	// The ready list becomes something that cannot be fetched from; the connection
	// stays up.
	if err := l.client.Set(t.Context(), "dq:ready:{play}", "not a list", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if body := awaitReadiness(t, addr, http.StatusServiceUnavailable, 5*time.Second); !strings.Contains(body, "play") {
		t.Errorf("/readyz does not name the queue: %s", body)
	}
	l.client.Del(t.Context(), "dq:ready:{play}")
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)
	p.stop(10 * time.Second)
}
