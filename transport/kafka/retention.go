package kafka

import (
	"context"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var _ transport.Retainer = (*Driver)(nil)

// DescribeRetention implements transport.Retainer.
func (d *Driver) DescribeRetention(ctx context.Context, b core.Binding) (string, error) {
	var places []string
	err := d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
		state, err := cfg.Describe(ctx, adm, topics.Search{})
		for _, topic := range cfg.JobTopics(state.Details) {
			places = append(places, "in topic "+topic+" "+endOfRetention(state.Retention(topic)))
		}
		return err
	})
	places = append(places, "in the retry topics until they and all earlier records there are finished", "in the dead-letter topic until you delete its records")
	return "Kafka keeps the messages " + strings.Join(places, ", and "), err
}

func endOfRetention(retention time.Duration) string {
	if retention == 0 {
		return "until you delete its records or set its retention.ms"
	}
	return "until " + time.Now().Add(retention).UTC().Format(time.RFC3339) + " plus its segment.ms"
}
