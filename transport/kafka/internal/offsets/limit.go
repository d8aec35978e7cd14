package offsets

import (
	"cmp"
	"math/bits"
)

// Limit estimates the brokers' offset.metadata.max.bytes from their answers, because a refusal does not name it. The
// zero value assumes MaxMetadata.
type Limit struct {
	estimate int // 0 until the first refusal
	accepted int // the longest metadata that was accepted
}

// Bytes returns the length of the longest metadata that should be sent.
func (l Limit) Bytes() int { return cmp.Or(l.estimate, MaxMetadata) }

// Packed is Bytes before the prefix and base64 are added.
func (l Limit) Packed() int { return (l.Bytes() - len(metadataPrefix)) / 4 * 3 }

// CrashRecords returns the part of MaxCrashRecords that suits the limit.
func (l Limit) CrashRecords() int { return MaxCrashRecords * l.Bytes() / MaxMetadata }

// Accept records that the brokers have stored metadata of this length.
func (l *Limit) Accept(length int) { l.accepted = max(l.accepted, length) }

// Refuse lowers the limit to the next power of two below length, or to a longer length that was accepted.
func (l *Limit) Refuse(length int) {
	if l.accepted >= length { // The setting has changed.
		l.accepted = 0
	}
	powerOfTwo := 1 << bits.Len(uint(length-1)) / 2
	l.estimate = min(l.Bytes(), max(powerOfTwo, l.accepted))
}
