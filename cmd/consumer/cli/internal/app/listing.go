package app

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"math"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// EachInPages follows cursors until it has visited limit items or the listing ends. 0 is no limit.
// It also visits the items that read returns with an error.
func EachInPages[T any](limit, pageSize int, read func(cursor string, size int) ([]T, string, error), visit func(T) error) (more bool, _ error) {
	left := cmp.Or(limit, math.MaxInt)
	for cursor := ""; ; {
		page, next, err := read(cursor, min(left, pageSize))
		for _, item := range page {
			if err := visit(item); err != nil {
				return false, err
			}
		}
		left -= len(page)
		cursor = next
		if err != nil || cursor == "" || left <= 0 {
			return cursor != "", err
		}
	}
}

// Listing prints items as they arrive, as a table or as the JSON of WriteJSON. Its memory does not grow with their number.
type Listing[T any] struct {
	// Count is the number of items so far.
	Count int

	out   *bufio.Writer
	table *BlockTable // It is nil for JSON.
	row   func(T) table.Row
	// before and after are the JSON around the array, and lineBreak starts a line at the depth of its brackets.
	before, after, lineBreak string
	element                  bytes.Buffer
}

// NewListing returns a listing whose table has a header, and the result of row for each item.
func NewListing[T any](w io.Writer, output OutputFlag, row func(T) table.Row, header ...any) *Listing[T] {
	l := &Listing[T]{out: bufio.NewWriterSize(w, OutputBuffer), row: row, lineBreak: "\n"}
	if output != OutputJSON {
		l.table = NewBlockTable(l.out, header...)
	}
	return l
}

// Within makes the JSON array the last member of an object, which must have other members.
func (l *Listing[T]) Within(object any, member string) error {
	var text strings.Builder
	err := WriteJSON(&text, object)
	l.after = "\n}"
	l.lineBreak = "\n  "
	l.before = strings.TrimSuffix(text.String(), l.after+"\n") + "," + l.lineBreak + `"` + member + `": `
	return err
}

// Add prints the next item.
func (l *Listing[T]) Add(item T) error {
	l.Count++
	if l.table != nil {
		return l.table.Add(l.row(item))
	}
	l.element.Reset()
	if err := WriteJSON(&l.element, item); err != nil {
		return err
	}
	separator := ","
	if l.Count == 1 {
		separator = l.before + "["
	}
	_, err := l.out.WriteString(separator)
	for line := range bytes.Lines(l.element.Bytes()) {
		_, _ = l.out.WriteString(l.lineBreak + "  ") // The next write returns the error.
		_, err = l.out.Write(bytes.TrimSuffix(line, []byte("\n")))
	}
	return err
}

// End completes the listing. After an error of its source, which it returns, it prints only the items that it has got.
// The JSON then stays open, so that no script can take a part for the whole.
func (l *Listing[T]) End(err error) error {
	switch {
	case err != nil && l.Count == 0:
		return err
	case l.table != nil:
		return cmp.Or(err, l.table.End())
	case err != nil:
		return cmp.Or(err, l.out.Flush())
	}
	ending := l.lineBreak + "]"
	if l.Count == 0 {
		ending = l.before + "[]"
	}
	_, _ = l.out.WriteString(ending + l.after + "\n") // Flush returns the error.
	return l.out.Flush()
}
