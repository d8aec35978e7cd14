package commands

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// newToolLab configures one process per broker, named after its transport, on the queue play.
func newToolLab(t *testing.T, brokers ...e2e.Broker) *e2e.Lab {
	var endpoints, specs string
	for _, b := range brokers {
		own := ""
		if kafka, ok := b.(*e2e.Kafka); ok {
			own = fmt.Sprintf(", kafka: {group: %s, partitions: 2, session_timeout: 6s}", kafka.Group("play"))
		}
		endpoints += fmt.Sprintf("  %s: {url: %q}\n", b.Transport(), b.URL())
		specs += fmt.Sprintf("  %s: {transport: %[1]s, queue: %s%s}\n", b.Transport(), b.Queue("play"), own)
	}
	l := e2e.NewBareLab(t, brokers[0])
	l.Configure("transports:\n" + endpoints + "defaults: {delay_tiers: [10s, 1h]}\nprocesses:\n" + specs + "handlers:\n  play.job: {log: {}}\n")
	return l
}

// runTool runs a command, checks its exit code and returns its output.
func runTool(l *e2e.Lab, want int, args ...string) string {
	l.T.Helper()
	p := l.Start(e2e.Stock, nil, args...)
	if code := p.Wait(3 * time.Minute); code != want {
		l.T.Fatalf("%v: exit code %d, want %d\n%s%s", args, code, want, p.Stdout.Tail(), p.Stderr.Tail())
	}
	return p.Stdout.String()
}

func runToolJSON[T any](l *e2e.Lab, want int, args ...string) (result T) {
	l.T.Helper()
	if err := json.Unmarshal([]byte(runTool(l, want, append(args, "-o", "json")...)), &result); err != nil {
		l.T.Fatalf("%v: %v", args, err)
	}
	return result
}
