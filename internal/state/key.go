package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"

	"github.com/goconsumer/consumer/core"
)

// Key names the state of one feature in a scope, such as a process. The value is hashed
// because it comes from a job and may be long or private.
func Key(feature, scope, value string) string { return feature + ":" + scope + ":" + Hash(value) }

// Hash returns 32 hexadecimal digits that stand for a value.
func Hash(value string) string {
	sum := sha256.Sum256([]byte(value))
	var text [32]byte
	hex.Encode(text[:], sum[:16])
	return string(text[:])
}

// MetaText returns a member of meta as text, so that 7 and "7" are one key. A missing or
// null member is empty.
func MetaText(job *core.Job, name string) string {
	raw := job.Meta.Get(name)
	switch {
	case raw == nil || string(raw) == "null":
		return ""
	case raw[0] != '"':
		return string(raw)
	case bytes.IndexByte(raw, '\\') < 0:
		return string(raw[1 : len(raw)-1])
	}
	return job.Meta.String(name)
}
