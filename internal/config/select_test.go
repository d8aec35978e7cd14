package config_test

import (
	"slices"
	"strings"
	"testing"
)

func TestMinimalConfigHasNoErrorsOrWarnings(t *testing.T) {
	t.Parallel()
	errs, warnings := mustLoad(t, oneProcess(), nil).Select(nil)
	if len(errs) > 0 || len(warnings) > 0 {
		t.Errorf("errors %v, warnings %v", errs, warnings)
	}
}

const threeBrokers = `transports:
  redis: {url: "redis://127.0.0.1:6379/0"}
  rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/"}
  kafka: {url: "kafka://127.0.0.1:9093"}
processes:
  good: {transport: redis, queue: q}
  amqp: {transport: rabbit, queue: q, delay_tiers: [10s, 1m], amqp: {queue_type: quorum, delay: tiers, delay_queue: d}}
  share: {transport: kafka, queue: q, enabled: false, kafka: {mode: share}}
  late: {transport: redis, queue: q, amqp: {prefetch: 5}}
tracking: {transport: redis, retention: 24h}
`

func TestSettingWithoutEffectIsOnlyAWarning(t *testing.T) {
	t.Parallel()
	c := mustLoad(t, threeBrokers, nil)
	delayQueue := `7: processes.amqp.amqp.delay_queue has no effect without amqp.delay: ttl`
	noEffect := `9: processes.late.amqp has no effect: redis is not such a transport`

	cases := map[string]struct {
		names          []string
		errs, warnings []string
	}{
		"a good one":           {[]string{"good"}, nil, []string{delayQueue, noEffect}},
		"one on RabbitMQ":      {[]string{"good", "amqp"}, nil, []string{delayQueue, noEffect}},
		"all that are enabled": {nil, nil, []string{delayQueue, noEffect}},
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			errs, warnings := c.Select(test.names)
			if got := linesOf(errs); !slices.Equal(got, test.errs) {
				t.Errorf("errors\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(test.errs, "\n"))
			}
			if got := linesOf(warnings); !slices.Equal(got, test.warnings) {
				t.Errorf("warnings\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(test.warnings, "\n"))
			}
		})
	}
}
