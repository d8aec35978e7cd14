package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// newStateLab returns a lab whose process play has the given keys, and the Redis of its state.
func newStateLab(t *testing.T, b e2e.Broker, keys ...string) (*e2e.Lab, *testredis.Server) {
	l, store := e2e.NewPlay(t, e2e.LongSessions(b), "1"), testredis.Start(t)
	l.Edit("transports:\n", "state: {transport: store}\ntransports:\n  store: {url: \""+store.URL()+"\"}\n", "handler_timeout: 2s", "max_defers: 1")
	for _, key := range keys {
		l.Extend(key)
	}
	return l, store
}

func startHosts(l *e2e.Lab, n int) (hosts []*e2e.Program) {
	for range n {
		hosts = append(hosts, l.Start(e2e.Worker, nil, "run", "--all", "--log-level=debug"))
	}
	return hosts
}

// logged counts a log message on all hosts.
func logged(hosts []*e2e.Program, message string) (n int) {
	for _, host := range hosts {
		n += strings.Count(host.Stderr.String(), `"`+message+`"`)
	}
	return n
}

// jobsWithMeta returns n envelopes whose meta has value under key. Their ids are value/0, value/1, ...
func jobsWithMeta(n int, key, value string) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprintf(`{"jobId":"%s/%d","jobType":"play.job","payload":{"ms":2},"meta":{%q:%[1]q}}`, value, i, key))
	}
	return bodies
}

func awaitRuns(l *e2e.Lab, n int) []e2e.Run {
	l.T.Helper()
	e2e.Eventually(l.T, time.Minute, "the runs", func() bool { return len(l.ReadLedger()) >= n })
	return l.ReadLedger()
}
