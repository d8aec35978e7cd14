package embeddedkafka

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/goleak"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/everyoutcome"
	"github.com/goconsumer/consumer/transport/kafka"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestEmbeddedRunsEveryOutcomeAndStopsClean(t *testing.T) {
	t.Parallel()
	for _, ordering := range []core.Ordering{core.OrderingKey, core.OrderingPartition, core.OrderingNone} {
		t.Run(string(ordering), func(t *testing.T) {
			t.Parallel()
			d, err := New(kafka.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if left := everyoutcome.Run(t, d, core.Binding{Ordering: ordering}); *left.Lag != 0 {
				t.Errorf("left: lag %d", *left.Lag)
			}
		})
	}
}

func TestEmbeddedRunsEveryOutcomeOfAShareGroup(t *testing.T) {
	t.Parallel()
	d, err := New(kafka.Options{Mode: kafka.ModeShare})
	if err != nil {
		t.Fatal(err)
	}
	everyoutcome.Run(t, d, core.Binding{})
}

func TestAClusterWithoutShareGroupsIsRefused(t *testing.T) {
	t.Parallel()
	for version, broker := range map[string]*kversion.Versions{"4.0": kversion.V4_0_0(), "4.1": kversion.V4_1_0()} {
		server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.MaxVersions(broker))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(server.Close)
		d, err := kafka.Open(url(server), kafka.Options{Mode: kafka.ModeShare})
		if err != nil {
			t.Fatal(err)
		}
		_, err = d.OpenSource(t.Context(), core.Binding{Process: "p", Queue: "q", Concurrency: 1, Logger: slog.New(slog.DiscardHandler)}, nil)
		if !setuperr.Is(err) || !strings.Contains(err.Error(), "use Kafka 4.2 or newer, or kafka.mode: group") {
			t.Errorf("%s: %v, want a *core.SetupError that says what to do", version, err)
		}
	}
}
