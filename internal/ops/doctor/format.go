package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/queueops"
	"github.com/goconsumer/consumer/transport"
)

// sampledMessages is enough for the next message of each partition of most processes.
const sampledMessages = 100

// decoder checks the service that the process's format needs, if any.
func (c *checkup) decoder(ctx context.Context) {
	checker, ok := c.Process.Decoder.(serviceChecker)
	if !ok {
		return
	}
	service, err := checker.Check(ctx)
	if err != nil {
		c.Add("format", transport.SeverityError, err.Error(), "messages wait at the broker", "start "+service+", or correct its settings in the config")
		return
	}
	if service == "" {
		return
	}
	waiting, found := c.findUndecodable(ctx)
	if found {
		c.Add("format", transport.SeverityError, fmt.Sprintf("message %s: %s", waiting.Position, waiting.Detail),
			"it holds up its partition", "let "+service+" serve this message's schema")
		return
	}
	c.Add("format", transport.SeverityOK, service+" answers", "", "")
}

// findUndecodable looks only at a log, which can be read without an effect on its workers.
func (c *checkup) findUndecodable(ctx context.Context) (message queueops.PeekedMessage, found bool) {
	if _, _, err := host.DriverAs[brokerops.Log](c.deps.Connections, c.Process.Name, "peek"); err != nil {
		return message, false
	}
	next, _ := queueops.Peek(ctx, c.deps.Roles, c.Process.Name, queueops.PeekQuery{Limit: sampledMessages}) // The check of the broker reports an error.
	i := slices.IndexFunc(next, func(m queueops.PeekedMessage) bool { return m.Action == queueops.PeekWait })
	if i < 0 {
		return message, false
	}
	return next[i], true
}

// changeOrder warns that a retry can overwrite a newer change of its row.
func (c *checkup) changeOrder() {
	if c.Process.DecoderName != "debezium" || c.Process.Family != "kafka" {
		return
	}
	if c.Process.RetryOrder != core.RetryStrict {
		c.Add("format", transport.SeverityWarning, "the later changes of a row overtake one that is retried",
			"a copy of the table can end with stale rows", "set retry_order: strict")
	}
}

// serviceChecker is implemented by decoders that need a service, so that consumer doctor can check it.
type serviceChecker interface {
	// Check names the service, and returns an error if it does not answer properly. The name is empty if
	// there is none.
	Check(ctx context.Context) (service string, err error)
}
