package config

import (
	"errors"
	"io"
	"os"

	"github.com/goconsumer/consumer/internal/base/yamldoc"
)

const (
	maxFileSize = 1 << 20 // bytes, as for a Kubernetes ConfigMap
	maxErrors   = 200
)

var yamlLimits = yamldoc.Limits{Depth: 32, Keys: 2000, Items: 2000, Indicators: 120_000, Values: 200_000, Bytes: 16 << 20}

// readLimited reads a file or pipe of at most maxFileSize bytes.
func readLimited(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	body, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if len(body) > maxFileSize {
		return nil, errors.New("larger than the limit of 1 MiB")
	}
	return body, err
}

// spend counts one expanded value of the given size and reports whether to go on.
func (r *reader) spend(at position, size int) bool {
	r.report(r.yaml.Spend(at.line, at.column, size))
	if !r.aborted && len(r.errs) >= maxErrors {
		r.errorf(at, "stopped at the limit of %d errors", maxErrors)
		r.aborted = true
	}
	return !r.aborted
}
