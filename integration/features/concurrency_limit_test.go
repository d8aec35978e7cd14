package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// newLimitedLab returns a lab whose process play runs two jobs per tenant, and the Redis of its state.
func newLimitedLab(t *testing.T, b e2e.Broker) (*e2e.Lab, *testredis.Server) {
	l, store := e2e.NewPlay(t, b, "1"), testredis.Start(t)
	l.Edit("transports:\n", "state: {transport: store}\ntransports:\n  store: {url: \""+store.URL()+"\"}\n", "handler_timeout: 2s", "handler_timeout: 10m")
	l.Extend("concurrency_limit: {limit: 2, by: meta.tenantId}")
	return l, store
}

// limitedJobs returns n envelopes with the ids tenant/0, tenant/1, ...
func limitedJobs(n int, tenant string, ms int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprintf(`{"jobId":"%s/%d","jobType":"play.job","payload":{"ms":%d},"meta":{"tenantId":%[1]q}}`, tenant, i, ms))
	}
	return bodies
}

// replay reads a log in which handlers note their starts and ends, and the test its kills. It
// returns the jobs that succeeded and the most jobs of one tenant that ran at once.
func replay(t *testing.T, path string) (succeeded map[string]bool, peak int) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	succeeded, running := map[string]bool{}, map[string]map[int]int{} // by tenant and pid
	add := func(id string, pid, n int) {
		tenant, _, _ := strings.Cut(id, "/")
		if running[tenant] == nil {
			running[tenant] = map[int]int{}
		}
		running[tenant][pid] += n
		total := 0
		for _, onHost := range running[tenant] {
			total += onHost
		}
		peak = max(peak, total)
	}
	for line := range strings.Lines(string(text)) {
		var end e2e.Run
		fields := strings.Fields(line)
		switch {
		case json.Unmarshal([]byte(line), &end) == nil:
			add(end.ID, end.PID, -1)
			if end.Attempt != 1 {
				t.Fatalf("waiting cost an attempt: %+v", end)
			}
			if end.Result == "SUCCESS" {
				succeeded[end.ID] = true
			}
		case !strings.HasSuffix(line, "\n"): // it is being written
		case strings.Contains(line, "killed "):
			for _, byPID := range running {
				delete(byPID, int(e2e.Number(fields[len(fields)-1])))
			}
		case len(fields) == 3:
			add(fields[0], int(e2e.Number(fields[2])), 1)
		}
	}
	return succeeded, peak
}

func TestThreeHostsKeepTheLimitThroughKills(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, store := newLimitedLab(t, b)
		path := filepath.Join(t.TempDir(), "runs")
		log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		start := func() *e2e.Program {
			return l.Start(e2e.Worker, []string{"LEDGER=" + path, "STARTED=" + path}, "run", "--all")
		}
		perTenant, kills := 6, 1
		if testenv.IsFull() {
			perTenant, kills = 20, 3
		}
		var bodies []string
		for tenant := range 50 {
			bodies = append(bodies, limitedJobs(perTenant, "t"+strconv.Itoa(tenant), 50)...)
		}
		b.Push(t, "play", bodies)
		hosts := []*e2e.Program{start(), start(), start()}
		await := func(n int) {
			e2e.Eventually(t, 3*time.Minute, fmt.Sprint(n, " jobs have succeeded"), func() bool {
				succeeded, _ := replay(t, path)
				return len(succeeded) >= n
			})
		}
		for i := range kills {
			await((i + 1) * len(bodies) / 5)
			hosts[i].Kill()
			if _, err := fmt.Fprintln(log, "killed", hosts[i].Cmd.Process.Pid); err != nil {
				t.Fatal(err)
			}
			hosts[i] = start()
		}
		await(len(bodies))
		if _, peak := replay(t, path); peak != 2 {
			t.Errorf("at most %d jobs of a tenant ran at once, want 2", peak)
		}
		e2e.Eventually(t, time.Minute, "the store has no permits", func() bool {
			return len(e2e.Keys(t, store.Client(), "*:concurrency:*")) == 0
		})
	})
}

func TestCommandAndRouteShowBusiestKeys(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newLimitedLab(t, b)
		addr := e2e.FreeAddress(t)
		l.Edit("state:", "admin: {listen: \""+addr+"\"}\nstate:")
		l.Extend("isolation: os")
		b.Push(t, "play", append(limitedJobs(4, "busy", 300_000), limitedJobs(1, "quiet", 300_000)...))
		l.Start(e2e.Worker, nil, "run", "--all")
		const want = `[{"process":"play","kind":"concurrency","limit":2,"by":"meta.tenantId","own_keys":0,"keys":[` +
			`{"key":"busy","limit":2,"own":false,"running":2,"waiting":2,"postponed":0},{"key":"quiet","limit":2,"own":false,"running":1,"waiting":0,"postponed":0}]}]`
		e2e.Eventually(t, time.Minute, "the route lists both keys", func() bool {
			_, body := e2e.Get(addr, "/api/v1/limits")
			return strings.Contains(body, want)
		})
		if status, body := e2e.Get(addr, "/api/v1/limits?process=missing"); status != http.StatusNotFound {
			t.Errorf("an unknown process gives %d %s", status, body)
		}
		cli := e2e.CLI{Lab: l, Binary: e2e.Worker}
		var all []limits.Usage
		cli.Decode(&all, "limits", "play")
		if len(all) != 1 || len(all[0].Keys) != 2 || *all[0].Keys[0].Running != 2 {
			t.Errorf("the command gives %+v", all)
		}
		if table := cli.Command("limits"); !strings.Contains(table, "quiet") {
			t.Errorf("the table is\n%s", table)
		}
	}, "Redis")
}

func TestRoutesChangeTheLimitOfAKeyInAChildProcess(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newLimitedLab(t, b)
		addr := e2e.FreeAddress(t)
		l.Edit("state:", "admin: {listen: \""+addr+"\"}\nstate:")
		l.Extend("isolation: os")
		b.Push(t, "play", limitedJobs(4, "a/b", 300_000))
		l.Start(e2e.Worker, nil, "run", "--all")
		await := func(want string) {
			t.Helper()
			e2e.Eventually(t, time.Minute, "the route lists "+want, func() bool {
				_, body := e2e.Get(addr, "/api/v1/limits")
				return strings.Contains(body, want)
			})
		}
		send := func(method, query, body string, want int) {
			t.Helper()
			request, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+"/api/v1/processes/play/limits"+query, strings.NewReader(body))
			testenv.Must(t, err)
			request.Header.Set("Content-Type", "application/json")
			response, err := e2e.SignedIn.Do(request)
			testenv.Must(t, err)
			defer response.Body.Close()
			if response.StatusCode != want {
				t.Fatalf("%s %s %s gives %d, want %d", method, query, body, response.StatusCode, want)
			}
		}
		await(`"limit":2,"own":false,"running":2`)
		send(http.MethodPut, "?key=a%2Fb", `{}`, http.StatusBadRequest)
		send(http.MethodPut, "?key=a%2Fb", `{"rate":3}`, http.StatusUnprocessableEntity)
		send(http.MethodPut, "?key=a%2Fb", `{"concurrency":3}`, http.StatusNoContent)
		await(`"limit":3,"own":true,"running":3`)
		send(http.MethodDelete, "?key=a%2Fb", "", http.StatusNoContent)
		await(`"limit":2,"own":false,"running":3`)
		e2e.Eventually(t, time.Minute, "the audit trail has both changes", func() bool {
			_, body := e2e.Get(addr, "/api/v1/audit")
			return strings.Contains(body, "reset-key-limit") && strings.Contains(body, `"set-key-limit`) && strings.Contains(body, "a/b")
		})
	})
}
