package config

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// Limits of the file. See yamldoc.Limits.
const (
	maxFileSize   = 1 << 20 // bytes, as for a Kubernetes ConfigMap
	maxIndicators = 120_000 // characters that can start a YAML token
	maxDepth      = 32      // nested sections and lists
	maxSiblings   = 2000    // entries of one block section or list
)

// Aliases can expand exponentially, so the reader counts its work.
const (
	maxExpandedValues = 200_000
	maxExpandedBytes  = 16 << 20
	maxErrors         = 200
)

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

var errTooDeep = fmt.Errorf("is nested deeper than the limit of %d levels", maxDepth)

// spend counts one expanded value of the given size and reports whether to go on.
func (r *reader) spend(at position, size int) bool {
	r.expandedValues++
	r.expandedBytes += size
	switch {
	case r.aborted:
		return false
	case r.expandedValues > maxExpandedValues || r.expandedBytes > maxExpandedBytes:
		r.errs = nil
		r.errorf(at, "aliases and merge keys expand beyond the limit of %d values or %d MiB", maxExpandedValues, maxExpandedBytes>>20)
		r.aborted = true
	case len(r.errs) >= maxErrors:
		r.errorf(at, "stopped at the limit of %d errors", maxErrors)
		r.aborted = true
	}
	return !r.aborted
}
