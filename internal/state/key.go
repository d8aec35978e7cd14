package state

import (
	"crypto/sha256"
	"encoding/hex"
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
