package consumer

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// Package config, the engine and the drivers check the settings, and report them by their config keys. This file
// names their Go fields, and checks only what a config file cannot express.

// queueField is a field of QueueConfig with the key of the same setting. Without a value, the key's bounds do not apply.
type queueField struct {
	key, name string
	value     any
}

func (q QueueConfig) fields() []queueField {
	breaker := q.CircuitBreaker.settings()
	return []queueField{
		{"replicas", "Replicas", q.Replicas},
		{"concurrency", "Concurrency", q.Concurrency},
		{"shutdown_timeout", "ShutdownTimeout", q.ShutdownTimeout},
		{"max_size", "MaxSize", q.MaxSize},
		{"ordering", "Ordering", q.Ordering},
		{"retry_order", "RetryOrder", q.RetryOrder},
		{"order_by", "OrderBy", q.OrderBy},
		{"fair_by", "FairBy", q.FairBy},
		{"rate_limit.by", "RateLimit.By", q.RateLimit.By},
		{"concurrency_limit.by", "ConcurrencyLimit.By", q.ConcurrencyLimit.By},
		{"circuit_breaker.by", "CircuitBreaker.By", breaker.By},
		{"max_crashes", "MaxCrashes", q.MaxCrashes},
		{"max_defers", "MaxDefers", q.MaxDefers},
		{"max_stuck", "MaxStuck", q.MaxStuck},
		{"unique.window", "UniqueWindow", q.UniqueWindow},
		{"debounce.wait", "DebounceWait", q.DebounceWait},
		{"debounce.max_wait", "DebounceMaxWait", q.DebounceMaxWait},
		{"concurrency_limit.limit", "ConcurrencyLimit.Limit", q.ConcurrencyLimit.Limit},
		{"circuit_breaker.failures", "CircuitBreaker.Failures", breaker.Failures},
		{"circuit_breaker.probe_interval", "CircuitBreaker.ProbeInterval", breaker.ProbeInterval},
		{"circuit_breaker.grace", "CircuitBreaker.Grace", breaker.Grace},
		{"dead_letter.max_len", "DeadLetter.MaxLen", q.DeadLetter.MaxLen},
		{"dead_letter.prefix", "DeadLetter.Prefix", q.DeadLetter.Prefix},
		{"restart.initial", "Restart.Initial", q.Restart.Initial},
		{"restart.max", "Restart.Max", q.Restart.Max},
		{"recycle.jobs", "Recycle.Jobs", q.Recycle.Jobs},
		{"recycle.after", "Recycle.After", q.Recycle.After},
		{"idempotency.ttl", "IdempotencyTTL", q.IdempotencyTTL},
		{"accept", "Accept", nil},
		{"ignore_types", "IgnoreTypes", nil},
		{"priority", "Priorities", nil},
		{"default_job_type", "DefaultJobType", nil},
		{"debounce", "DebounceMaxWait", nil},
		{"rate_limit", "RateLimit", nil},
		{"concurrency_limit", "ConcurrencyLimit", nil},
		{"dead_letter.driver", "DeadLetter", nil},
	}
}

// fieldOf returns the field of QueueConfig for a key, or "".
func fieldOf(key string) string {
	for _, field := range (QueueConfig{}).fields() {
		if field.key == key {
			return field.name
		}
	}
	return ""
}

// validateQueue checks q and the process that was made of it. It is no method, because QueueConfig must not lead to the config.
func validateQueue(q QueueConfig, process *config.Process) error {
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
	}
	errs := []error{q.validateRetries(), q.DeadLetter.validate()}
	for _, field := range q.fields() {
		errs = append(errs, checkValue(field.name, field.key, field.value))
	}
	for _, word := range q.Accept {
		errs = append(errs, checkValue("an item of Accept", "accept", word))
	}
	for _, mistake := range process.Check() {
		errs = append(errs, fmt.Errorf("%s %w", fieldOf(mistake.Key), mistake.Err))
	}
	return errors.Join(errs...)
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
	if err := p.Validate(); err != nil {
		return err
	}
	return errors.Join(
		checkValue("Multiplier", "retry.multiplier", p.Multiplier),
		checkValue("MaxDelay", "retry.max_delay", p.MaxDelay),
		checkValue("Jitter", "retry.jitter", p.Jitter),
	)
}

// checkValue accepts the zero value, which selects the default.
func checkValue(field, key string, value any) error {
	if value == nil || reflect.ValueOf(value).IsZero() {
		return nil
	}
	if err := config.CheckValue(key, value); err != nil {
		return fmt.Errorf("%s is %v: it %w", field, value, err)
	}
	return nil
}

// withGoFields tells a program without a config file where it finds the keys of a setup error.
func withGoFields(cfg *config.Config, err error) error {
	places := goPlaces(err)
	if places == nil || cfg.Path != "" {
		return err
	}
	slices.Sort(places)
	return &core.SetupError{Sentence: fmt.Sprintf("%s (in Go, see %s)", err, strings.Join(slices.Compact(places), " and ")), Err: err}
}

// goPlaces returns the Go form of each SetupError.Key in the tree of err.
func goPlaces(err error) (places []string) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, each := range joined.Unwrap() {
			places = append(places, goPlaces(each)...)
		}
		return places
	}
	setup, isSetup := err.(*core.SetupError) //nolint:errorlint // This function walks the tree.
	switch {
	case err == nil:
		return nil
	case !isSetup || setup.Key == "":
		return goPlaces(errors.Unwrap(err))
	case setup.Key == "tracking":
		return []string{"consumer.WithState"}
	case fieldOf(setup.Key) != "":
		return []string{"QueueConfig." + fieldOf(setup.Key)}
	}
	driver, _, _ := strings.Cut(setup.Key, ".")
	return []string{driver + ".Options"}
}
