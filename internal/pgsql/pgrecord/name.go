package pgrecord

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// maxNameBytes lets two names fit into an index entry of 2,700 bytes, even if each of their bytes is escaped.
const maxNameBytes = 300

// Name returns what stands for an id, process or other name in an indexed column. A long name is cut,
// and ends with its hash. That form stands for itself, so a caller can pass it back.
func Name(name string) string {
	if len(name) > maxNameBytes {
		hash := sha256.Sum256([]byte(name))
		name = strings.ToValidUTF8(name[:maxNameBytes/2], "") + "…" + hex.EncodeToString(hash[:])
	}
	return pgsql.Text(name)
}

// NamePatterns returns patterns for LIKE. One of them matches the Name of every name that matches glob, in
// which * stands for any run of characters. All names that are cut or quoted match too.
func NamePatterns(glob string) []string {
	const cut, quoted = "%…%", "\uFFFD%"
	like := strings.NewReplacer(`\`, `\\`, "%", `\%`, "_", `\_`, "*", "%").Replace(glob)
	return []string{like, cut, quoted}
}

// Names applies Name.
func Names(names []string) []string {
	stored := make([]string, len(names))
	for i, name := range names {
		stored[i] = Name(name)
	}
	return stored
}

// ifCut returns a name that Name cuts, and otherwise "".
func ifCut(name string) string {
	if len(name) <= maxNameBytes {
		return ""
	}
	return name
}
