package jobfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

const maxSpoolMemory = 64 << 20

// Spool keeps input that can be read only once.
type Spool interface {
	io.WriteCloser
	io.ReaderAt
}

// NewSpool returns a temporary file, so that memory does not grow with the input. On a
// read-only file system it falls back to a bounded buffer.
func NewSpool() Spool {
	file, err := os.CreateTemp("", "consumer-publish-*.ndjson")
	if err != nil {
		return &memorySpool{cause: err}
	}
	return fileSpool{file}
}

type fileSpool struct{ *os.File }

func (f fileSpool) Close() error { return errors.Join(f.File.Close(), os.Remove(f.Name())) }

type memorySpool struct {
	data []byte
	// cause is the error that kept the file from being created.
	cause error
}

func (m *memorySpool) Write(data []byte) (int, error) {
	if len(m.data)+len(data) > maxSpoolMemory {
		return 0, fmt.Errorf("piped input above %d MiB needs a writable TMPDIR: %w", maxSpoolMemory>>20, m.cause)
	}
	m.data = append(m.data, data...)
	return len(data), nil
}

func (m *memorySpool) ReadAt(into []byte, offset int64) (int, error) {
	return bytes.NewReader(m.data).ReadAt(into, offset)
}

func (m *memorySpool) Close() error { return nil }
