package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// AdminConfig is PlayConfig with an admin server on a free port.
const AdminConfig = PlayConfig + `
admin: {listen: "127.0.0.1:0"}
`

// NewRedisAdmin is NewAdmin on a new Redis.
func NewRedisAdmin(t *testing.T) *Lab {
	t.Helper()
	return NewAdmin(t, NewRedis(testredis.Start(t)))
}

// AdminAddr waits for the admin server to start and returns its address.
func (p *Program) AdminAddr() string {
	p.t.Helper()
	var addr string
	Eventually(p.t, 10*time.Second, "the admin address is in the log", func() bool {
		for line := range strings.Lines(p.Stderr.String()) {
			var entry struct{ Msg, Addr string }
			if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "admin.listening" {
				addr = entry.Addr
			}
		}
		return addr != ""
	})
	return addr
}

// Get returns the status and body of an admin page, for which it sends MadeToken. The status is 0 if the request fails.
func Get(addr, path string) (int, string) {
	client := http.Client{Transport: SignedIn.Transport, Timeout: 30 * time.Second}
	resp, err := client.Get("http://" + addr + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

// AwaitReadiness waits until /readyz answers with the status and returns the body.
func AwaitReadiness(t *testing.T, addr string, want int, limit time.Duration) (body string) {
	t.Helper()
	Eventually(t, limit, "readiness is "+http.StatusText(want), func() bool {
		var code int
		code, body = Get(addr, "/readyz")
		return code == want
	})
	return body
}

// FreeAddress returns an unused loopback address.
func FreeAddress(t *testing.T) string {
	t.Helper()
	addr, err := testserver.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// ProcessStatus is one process in the admin server's response.
type ProcessStatus struct {
	Process  string
	State    string
	Ready    bool
	Paused   bool
	InFlight int `json:"in_flight"`
	Restarts int
	PIDs     []int
}

// Processes returns the status of a host's processes by name.
func Processes(t *testing.T, addr string) map[string]ProcessStatus {
	t.Helper()
	_, body := Get(addr, "/api/v1/processes")
	var all []ProcessStatus
	if err := json.Unmarshal([]byte(body), &all); err != nil {
		t.Fatalf("the admin address answers %s: %v", body, err)
	}
	named := map[string]ProcessStatus{}
	for _, p := range all {
		named[p.Process] = p
	}
	return named
}

// NewAdmin is NewPlay with one replica and an admin server.
func NewAdmin(t *testing.T, b Broker) *Lab {
	t.Helper()
	return NewLab(t, b, strings.NewReplacer("REPLICAS", "1", "sweep: 500ms", "sweep: 500ms, block: 1s").Replace(AdminConfig))
}
