package kafka

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/retention"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var (
	_ brokerops.Retainer = (*Driver)(nil)
	_ brokerops.Trimmer  = (*Driver)(nil)
)

// firstCleaning spares a command that publishes once.
const firstCleaning = 3 * time.Second

// startCleaning applies the retention to a topic of events, because it may have only other programs as subscribers.
func startCleaning(ctx context.Context, cfg *queue.Config) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var cleaning sync.WaitGroup
	cleaning.Go(func() {
		for pause := firstCleaning; wait.Sleep(ctx, pause); {
			pause = retention.Try(ctx, cfg)
		}
	})
	return func() {
		cancel()
		cleaning.Wait()
	}
}

// CheckTrimming implements brokerops.Trimmer.
func (d *Driver) CheckTrimming(ctx context.Context, b core.Binding) (findings []transport.Finding, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (err error) {
		findings, err = retention.Check(ctx, cfg, adm)
		return err
	})
	return findings, err
}

// DescribeRetention implements brokerops.Retainer.
func (d *Driver) DescribeRetention(ctx context.Context, b core.Binding) (string, error) {
	var places []string
	err := d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		state, err := cfg.Describe(ctx, adm, topics.Search{})
		for _, topic := range cfg.JobTopics(state.Details) {
			places = append(places, "in topic "+topic+" "+endOfRetention(state, topic))
		}
		return err
	})
	places = append(places, "in the retry topics until they and all earlier records there are finished", "in the dead-letter topic until you delete its records")
	return "Kafka keeps the messages " + strings.Join(places, ", and "), err
}

func endOfRetention(state topics.State, topic string) string {
	if limit := state.DefaultRetention(topic); state.IsManaged(topic) && limit > 0 {
		return "until " + time.Now().Add(limit+retention.Interval).UTC().Format(time.RFC3339) + " plus its segment.ms, or until every group has finished them if that is later"
	}
	limit := state.Retention(topic)
	if limit == 0 {
		return "until you delete its records or set its retention.ms"
	}
	return "until " + time.Now().Add(limit).UTC().Format(time.RFC3339) + " plus its segment.ms"
}
