package tracking

import (
	"cmp"
	"log/slog"
	"time"
)

// Options configure a Tracker. The zero value is valid.
type Options struct {
	// Retention is how long finished jobs are kept. Default 24h.
	Retention time.Duration
	// StateRetention overrides Retention for complete, dead and discarded jobs. Its entry
	// for StateInactive is how long a due job may wait for a worker before its record
	// and cancel marker expire; the default is 30 days.
	StateRetention map[State]time.Duration
	// OmitPayloads keeps payloads out of the store. Such jobs cannot be republished.
	OmitPayloads bool
	// MaxValueSize limits each stored payload, meta object, result and progress data,
	// in bytes. Default 64 KiB.
	MaxValueSize int
	// Logger receives store outages. Default slog.Default().
	Logger *slog.Logger
}

// Limits of one record.
const (
	maxAttempts  = 25
	maxLogLines  = 1000
	maxTextBytes = 2048 // of a log line or an error
	maxTypeBytes = 256
)

const (
	// An active job returns to inactive when its worker has been silent for activeLease.
	activeLease       = 15 * time.Second
	heartbeatInterval = activeLease / 3

	inactiveRetention = 30 * 24 * time.Hour
)

func (o Options) withDefaults() Options {
	o.Retention = cmp.Or(max(o.Retention, 0), 24*time.Hour)
	o.MaxValueSize = cmp.Or(max(o.MaxValueSize, 0), 64<<10)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

func (o *Options) retention(state State) time.Duration {
	if d := o.StateRetention[state]; d > 0 {
		return d
	}
	if state == StateInactive {
		return inactiveRetention
	}
	return o.Retention
}
