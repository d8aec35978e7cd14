package config

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/transport/schema"
)

func retryKey() schema.Key {
	d := core.DefaultRetryPolicy()
	return schema.Key{Name: "retry", Doc: "Retry policy.", Keys: []schema.Key{
		{Name: "type", Type: schema.Enum("exponential", "fixed", "linear"), Default: string(d.Type), Doc: "How the delay grows."},
		{Name: "max_attempts", Type: positive(), Default: d.MaxAttempts, Env: "JOB_MAX_ATTEMPTS", Doc: "Attempts, including the first."},
		{Name: "base_delay", Type: schema.Duration(0), Default: d.BaseDelay,
			Env: "JOB_BASE_DELAY_MS", EnvType: wholeUnits(time.Millisecond, 0), Doc: "Delay before the second attempt."},
		{Name: "multiplier", Type: floatType(1, 1000), Default: d.Multiplier, Env: "JOB_BACKOFF_MULTIPLIER", Doc: "Growth factor of exponential delays."},
		{Name: "max_delay", Type: schema.Duration(time.Millisecond), Default: d.MaxDelay,
			Env: "JOB_MAX_DELAY_MS", EnvType: wholeUnits(time.Millisecond, 1), Doc: "Longest delay before jitter."},
		{Name: "jitter", Type: floatType(0, 1), Default: d.Jitter, Doc: "Largest random addition, as a fraction of the delay."},
	}}
}

func retryTypesKey() schema.Key {
	keys := retryKey().Keys
	for i := range keys {
		keys[i].Default = nil
		keys[i].Env = ""
	}
	return schema.Key{Name: "retry_types", Doc: "Retry policies by job type or pattern. Missing keys come from retry.",
		Each: &schema.Key{Name: "job type", NameType: schema.NonEmpty(), Keys: keys}}
}

func (p *Process) loadRetry(s section) {
	p.Retry = retryPolicy(core.RetryPolicy{}, s.at("retry"))
	patterns := core.NewRegistry()
	for _, rule := range s.at("retry_types").children() {
		checkPattern(patterns, "retry_types", rule)
		p.RetryTypes = append(p.RetryTypes, core.RetryRule{Pattern: rule.name, Policy: retryPolicy(p.Retry, rule)})
	}
}

// retryPolicy returns policy with the values of s applied.
func retryPolicy(policy core.RetryPolicy, s section) core.RetryPolicy {
	override((*string)(&policy.Type), s, "type")
	override(&policy.MaxAttempts, s, "max_attempts")
	override(&policy.BaseDelay, s, "base_delay")
	override(&policy.Multiplier, s, "multiplier")
	override(&policy.MaxDelay, s, "max_delay")
	override(&policy.Jitter, s, "jitter")
	return policy
}

// floatType is a float64 from low to high.
func floatType(low, high float64) *schema.Type {
	return &schema.Type{Kind: valuekind.Float, Min: low, Max: high, Parse: func(text string) (any, error) {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(f) || f < low || f > high {
			return nil, fmt.Errorf("must be a number from %v to %v", low, high)
		}
		return f, nil
	}}
}
