package rest

import (
	"crypto/aes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// The scope support gets the id of a failure cause encrypted. So it can list the jobs of a group, but cannot test a guess at an error.
var (
	causeKey       = sha256.Sum256(aliasKey)
	causeCipher, _ = aes.NewCipher(causeKey[:]) // The key has a valid size.
)

// causeAlias is the shape of the id of a cause, which fits into one block.
func causeAlias(_ *supportView, value []byte) []byte {
	block := make([]byte, aes.BlockSize)
	copy(block, rawjson.Text(value))
	causeCipher.Encrypt(block, block)
	return fmt.Appendf(nil, `"%x"`, block)
}

// causeOfAlias reverses causeAlias. It reports false for a text that this program has not made.
func causeOfAlias(alias string) (string, bool) {
	block, err := hex.DecodeString(alias)
	if err != nil || len(block) != aes.BlockSize {
		return "", false
	}
	causeCipher.Decrypt(block, block)
	id := strings.TrimRight(string(block), "\x00")
	return id, errtext.IsCauseID(id)
}
