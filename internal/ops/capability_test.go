package ops_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/transport/all"
)

// TestDriversAcceptEveryValidConfig checks that each combination of features that passes config
// validation also passes the driver's capability check.
func TestDriversAcceptEveryValidConfig(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	valid := map[string]int{}
	for _, url := range []string{"redis://h", "amqp://h", "kafka://h", "postgres://h/d"} {
		for _, ordering := range []string{"none", "key", "partition", "queue"} {
			for _, more := range []string{
				"priority: none", "priority: levels", "priority: levels, accept: [priority]", "priority: levels, amqp: {queue_type: classic}",
				"delay_tiers: [1h]", "delay_tiers: [1m, 1h]", "amqp: {delay: ttl, delay_queue: d}", "amqp: {delay: ttl, delay_queue: d}, accept: [delay]",
				"kafka: {mode: share}", "kafka: {retry_order: strict}", "retry_order: strict", "retry_order: relaxed", "accept: [order]", "fair_by: type",
			} {
				text := fmt.Sprintf("transports: {t: {url: %q}}\nprocesses:\n  p: {transport: t, queue: q, ordering: %s, %s}\n", url, ordering, more)
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				cfg, err := config.Load(path, config.Options{Transports: all.Transports()})
				if err != nil {
					continue
				}
				if errs, warnings := cfg.Select(nil); len(errs)+len(warnings) > 0 {
					continue
				}
				valid[url]++
				if err := checkDriver(cfg); err != nil {
					t.Errorf("%s%v", text, err)
				}
			}
		}
	}
	if len(valid) != 4 {
		t.Errorf("of all files these passed: %v", valid)
	}
}

// checkDriver runs the capability check that starting the process would.
func checkDriver(cfg *config.Config) error {
	service, err := wiring.Build(cfg, wiring.Options{Transports: all.Transports()})
	if err != nil {
		return err
	}
	defer service.Close()
	process := cfg.Process("p")
	capabilities, err := describe.CapabilitiesOf(service.Connections, process)
	if err != nil {
		return err
	}
	return core.CheckCapabilities(service.Binding(process), capabilities, process.Transport)
}
