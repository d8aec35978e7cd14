package consumer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/schema"
)

func (q QueueConfig) validate() error {
	decoder, err := q.decoder()
	switch {
	case err != nil:
		return err
	case q.Format != "" && q.Format != FormatJob && q.Format != FormatDelayQueue:
		return fmt.Errorf("%s is %s: it must be job or delayqueue; other formats are set in Decoder", "Format", q.Format)
	case decoder != nil && q.Format == FormatDelayQueue:
		return errors.New("a Decoder or Mapping cannot be combined with FormatDelayQueue")
	case q.RetryUnregistered && q.SkipUnregistered, q.FailUnregistered && (q.RetryUnregistered || q.SkipUnregistered):
		return errors.New("only one of RetryUnregistered, FailUnregistered and SkipUnregistered can be set")
	case q.Concurrency < 0 || q.MaxSize < 0 || q.ShutdownTimeout < 0:
		return errors.New("the fields Concurrency, MaxSize and ShutdownTimeout must not be negative")
	case q.DefaultJobType != "" && q.Format == FormatDelayQueue:
		return errors.New("DefaultJobType cannot be combined with FormatDelayQueue")
	case q.ConcurrencyLimit.Limit == 0 && q.ConcurrencyLimit.By != "":
		return errors.New("ConcurrencyLimit needs a Limit")
	case q.debounce().Validate() != nil:
		return fmt.Errorf("the debounce %w", q.debounce().Validate())
	}
	return errors.Join(
		q.validateRetries(),
		q.DeadLetter.validate(),
		checkValue("Replicas", "defaults.replicas", q.Replicas),
		checkValue("Ordering", "defaults.ordering", q.Ordering),
		checkValue("RetryOrder", "defaults.retry_order", q.RetryOrder),
		checkValue("OrderBy", "defaults.order_by", q.OrderBy),
		checkValue("FairBy", "defaults.fair_by", q.FairBy),
		checkValue("RateLimit.By", "defaults.rate_limit.by", q.RateLimit.By),
		checkValue("ConcurrencyLimit.By", "defaults.concurrency_limit.by", q.ConcurrencyLimit.By),
		checkValue("CircuitBreaker.By", "defaults.circuit_breaker.by", q.CircuitBreaker.settings().By),
		checkValue("MaxCrashes", "defaults.max_crashes", q.MaxCrashes),
		checkValue("MaxDefers", "defaults.max_defers", q.MaxDefers),
		checkValue("MaxStuck", "defaults.max_stuck", q.MaxStuck),
		checkValue("UniqueWindow", "defaults.unique.window", q.UniqueWindow),
		checkValue("DebounceWait", "defaults.debounce.wait", q.DebounceWait),
		checkValue("DebounceMaxWait", "defaults.debounce.max_wait", q.DebounceMaxWait),
		checkValue("ConcurrencyLimit.Limit", "defaults.concurrency_limit.limit", q.ConcurrencyLimit.Limit),
		checkValue("CircuitBreaker.Failures", "defaults.circuit_breaker.failures", q.CircuitBreaker.settings().Failures),
		checkValue("CircuitBreaker.ProbeInterval", "defaults.circuit_breaker.probe_interval", q.CircuitBreaker.settings().ProbeInterval),
		checkValue("CircuitBreaker.Grace", "defaults.circuit_breaker.grace", q.CircuitBreaker.settings().Grace),
		checkValue("DeadLetter.MaxLen", "defaults.dead_letter.max_len", q.DeadLetter.MaxLen),
		checkValue("DeadLetter.Prefix", "defaults.dead_letter.prefix", q.DeadLetter.Prefix),
		checkValue("Restart.Initial", "defaults.restart.initial", q.Restart.Initial),
		checkValue("Restart.Max", "defaults.restart.max", q.Restart.Max),
		checkValue("Recycle.Jobs", "defaults.recycle.jobs", q.Recycle.Jobs),
		checkValue("Recycle.After", "defaults.recycle.after", q.Recycle.After),
	)
}

func (q QueueConfig) validateRetries() error {
	if err := validateRetry(q.retryPolicy().WithDefaults()); err != nil {
		return fmt.Errorf("invalid Retry: %w", err)
	}
	var patterns core.Policy
	for _, rule := range q.retryRules() {
		if err := errors.Join(validateRetry(rule.Policy), patterns.RetryFor(rule.Pattern, rule.Policy)); err != nil {
			return fmt.Errorf("invalid RetryTypes[%q]: %w", rule.Pattern, err)
		}
	}
	return nil
}

func validateRetry(p RetryPolicy) error {
	if p.BaseDelay < 0 || p.MaxDelay < 0 { // Validate would suggest 0s, which is the default here
		return errors.New("delays must not be negative; for immediate retries, set BaseDelay to consumer.NoDelay")
	}
	return p.Validate()
}

// checkValue applies the bounds of a config key to the Go field for the same setting.
// The zero value selects the default and is always valid.
func checkValue[T comparable](field, path string, value T) error {
	var zero T
	if value == zero {
		return nil
	}
	key := schema.Key{Keys: config.KeysSharedWithGo()}
	for name := range strings.SplitSeq(path, ".") {
		key = key.Keys[slices.IndexFunc(key.Keys, func(k schema.Key) bool { return k.Name == name })]
	}
	if _, err := key.Type.Parse(fmt.Sprint(value)); err != nil {
		return fmt.Errorf("%s is %v: it %w", field, value, err)
	}
	return nil
}
