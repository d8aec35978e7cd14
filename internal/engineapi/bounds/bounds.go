// Package bounds has the limits that the engine enforces, and that the config, the formats and the handlers check early.
package bounds

import "time"

// Limits of core.BulkOptions. Brokers limit the time until an acknowledgement.
const (
	MaxBulkSize = 10_000
	MaxBulkWait = time.Minute
)

// DefaultBulkBytes is the default of core.BulkOptions.MaxBytes.
const DefaultBulkBytes = 1 << 20

// MaxCheckpointSize is the size of the largest checkpoint, in bytes of JSON.
const MaxCheckpointSize = 64 << 10

// MaxNesting is the deepest payload. PHP reads 512 levels, and Python about 1,000.
const MaxNesting = 256
