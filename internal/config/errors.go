package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/smallsort"
)

// Error is one mistake in the configuration. Line is 0 for an environment variable
// and for the file as a whole.
type Error struct {
	File   string
	Line   int
	Column int
	Text   string // one sentence, without values that may be secret
}

// Error returns "file:line: text".
func (e Error) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Text
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text)
}

// Errors are all mistakes of a file, in file order.
type Errors []Error

// Error returns one line for each mistake.
func (es Errors) Error() string {
	lines := slicex.Map(es, func(e Error) string { return e.Error() })
	return strings.Join(lines, "\n")
}

func (es Errors) sorted() Errors {
	smallsort.Stable(es, func(a, b Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return slices.Compact(es)
}

// problem does not reject the file. It stops one process, or is only a warning.
type problem struct {
	err     Error
	process string // empty for a warning
}

// reason is the text of a file error without the path.
func reason(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err.Error()
	}
	return err.Error()
}
