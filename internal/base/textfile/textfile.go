// Package textfile decodes the files that people save or pipe into the program.
package textfile

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader removes a byte order mark, and converts the UTF-16 that Windows PowerShell writes to UTF-8.
// Invalid UTF-8 passes unchanged, so that the caller can name its line.
func NewReader(file io.Reader) io.Reader {
	return transform.NewReader(file, unicode.BOMOverride(transform.Nop))
}
