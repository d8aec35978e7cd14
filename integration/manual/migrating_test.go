package manual_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestBareDeadLettersOfADelayQueueAreListedAndReplayed(t *testing.T) {
	t.Parallel()
	configs := samples(t, "docs/reference/other-queues.md", "yaml")
	config := configs[slices.IndexFunc(configs, func(c string) bool { return strings.Contains(c, "delayqueue") })]
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(strings.Replace(config, "redis://127.0.0.1:6379/0", lab.Server.URL(), 1))
	const start = `{"id":"a","topic":"order.close","payload":{"n":1.0},`
	lab.Client.LPush(t.Context(), "dq:dead:orders", start+`"attempt":3,"max_retry":3,"born_at":1720764000,"last_error":"gateway down"}`)

	for command, want := range map[string]string{"ls": "order.close", "export": `{"job":` + start} {
		if _, got, stderr := lab.Run(e2e.Stock, "dlq", command, "--process=orders", "--error=gateway down"); !strings.Contains(got, want) {
			t.Errorf("dlq %s lacks %s: %s%s", command, want, got, stderr)
		}
	}
	mustRun(lab, e2e.Stock, "dlq", "replay", "--process=orders")
	ready, dead := e2e.RedisList(lab, "dq:ready:orders"), e2e.RedisList(lab, "dq:dead:orders")
	if len(dead) != 0 || len(ready) != 1 || !strings.HasPrefix(ready[0], start+`"attempt":0,`) || strings.Contains(ready[0], "gateway") {
		t.Errorf("ready: %q, dead: %q", ready, dead)
	}
}
