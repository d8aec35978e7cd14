package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

const hostsLimit = 30 * time.Second

// hostsLab is the process play with a state store on a Redis of its own.
type hostsLab struct {
	e2e.CLI
	store  *testredis.Server
	pushed int
}

func newHostsLab(t *testing.T, b e2e.Broker, storeArgs ...string) *hostsLab {
	l := &hostsLab{CLI: e2e.CLI{Lab: e2e.NewAdmin(t, e2e.LongSessions(b)), Binary: e2e.Worker}, store: testredis.Start(t, storeArgs...)}
	l.Edit("transports:\n", fmt.Sprintf("transports:\n  state: {url: %q}\n", l.store.URL()), "handler_timeout: 2s", "handler_timeout: 5m")
	l.Configure(strings.Replace(l.ReadConfig(), "lease: 2s", "lease: 1m", 1) + "state: {transport: state}\n")
	return l
}

func newRedisHostsLab(t *testing.T, storeArgs ...string) *hostsLab {
	return newHostsLab(t, e2e.NewRedis(testredis.Start(t)), storeArgs...)
}

func (l *hostsLab) push(n int, payload string) []string {
	l.pushed += n
	return l.Push("play", "play.job", l.pushed-n, n, func(int) string { return payload })
}

// ready starts a host and waits until it is subscribed.
func (l *hostsLab) ready() *e2e.Program {
	host := l.Work()
	e2e.AwaitReadiness(l.T, host.AdminAddr(), http.StatusOK, hostsLimit)
	return host
}

func (l *hostsLab) serve() *e2e.Program { return l.Start(l.Binary, nil, "serve") }

// call sends a request such as "GET /hosts" and returns the body.
func (l *hostsLab) call(server *e2e.Program, route, body string, wantStatus int) string {
	l.T.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(l.T.Context(), method, "http://"+server.AdminAddr()+"/api/v1"+path, strings.NewReader(body))
	if err != nil {
		l.T.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := e2e.SignedIn.Do(request)
	if err != nil {
		l.T.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != wantStatus {
		l.T.Fatalf("%s: status %d, want %d: %s %v", route, response.StatusCode, wantStatus, answer, err)
	}
	return string(answer)
}

// await polls the overview until ok accepts it.
func (l *hostsLab) await(server *e2e.Program, what string, ok func(fleet.Overview) bool) (last fleet.Overview) {
	l.T.Helper()
	passed := false
	defer func() {
		if !passed {
			l.T.Logf("the last overview: %+v", last)
		}
	}()
	e2e.Eventually(l.T, hostsLimit, what, func() bool {
		status, body := e2e.Get(server.AdminAddr(), "/api/v1/hosts")
		last = fleet.Overview{}
		return status == http.StatusOK && json.Unmarshal([]byte(body), &last) == nil && ok(last)
	})
	passed = true
	return last
}

// hasHealth accepts an overview whose hosts have these values, in any order.
func hasHealth(want ...string) func(fleet.Overview) bool {
	return func(f fleet.Overview) bool {
		var got []string
		for _, h := range f.Hosts {
			got = append(got, h.Health)
		}
		return slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
	}
}

func (l *hostsLab) expectText(text string, parts ...string) {
	l.T.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			l.T.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
