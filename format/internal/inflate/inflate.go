// Package inflate decompresses message bodies, up to a limit.
package inflate

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
)

// limit keeps a small message from filling the memory.
const limit = 16 << 20

// Method opens a compressed stream.
type Method func(io.Reader) (io.Reader, error)

// Gzip is the Method of RFC 1952.
func Gzip(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }

// Zlib is the Method of RFC 1950.
func Zlib(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) }

// Bzip2 is the Method of bzip2.
func Bzip2(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }

// Body decompresses a body. Its error continues a sentence about the message.
func Body(body []byte, open Method) ([]byte, error) {
	reader, err := open(bytes.NewReader(body))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(reader, limit+1))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("has a body that cannot be decompressed: %w", err)
	case len(body) > limit:
		return nil, fmt.Errorf("has a body of more than %d MiB once it is decompressed", limit>>20)
	}
	return body, nil
}
