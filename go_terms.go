package consumer

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// goTerms has the Go form of the config keys that the engine and the drivers name in their errors. Each pattern matches
// at the start of a word.
var goTerms = []struct{ pattern, field string }{
	{`ordering\b`, "QueueConfig.Ordering"},
	{`order_by`, "QueueConfig.OrderBy"},
	{`retry_order`, "QueueConfig.RetryOrder"},
	{`fair_by`, "QueueConfig.FairBy"},
	{`priority:`, "QueueConfig.Priorities"},
	{`(accept:|to accept)`, "QueueConfig.Accept"},
	{`concurrency_limit`, "QueueConfig.ConcurrencyLimit"},
	{`dead_letter\.`, "QueueConfig.DeadLetter"},
	{`needs tracking`, "consumer.WithState"},
	{`redis\.[a-z]`, "redis.Options"},
	{`postgres\.[a-z]`, "postgres.Options"},
	{`amqp\.[a-z]`, "amqp.Options"},
	{`kafka\.[a-z]`, "kafka.Options"},
}

// inGoTerms adds to a setup error where a program without a config file finds the keys that it names.
func inGoTerms(service *host.Service, err error) error {
	if err == nil || !core.IsSetup(err) || service.Config().Path != "" {
		return err
	}
	var fields []string
	for _, term := range goTerms {
		if regexp.MustCompile(`(^|\s)` + term.pattern).MatchString(err.Error()) {
			fields = append(fields, term.field)
		}
	}
	if fields == nil {
		return err
	}
	return &core.SetupError{Sentence: fmt.Sprintf("%s (in Go, see %s)", err, strings.Join(fields, " and ")), Err: err}
}
