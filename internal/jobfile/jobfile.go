// Package jobfile reads the files that publish --file takes: envelopes or dead-letter
// records as JSON lines, as a JSON array, or as the indented objects that jq prints.
package jobfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"regexp"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

const byteOrderMark = "\ufeff"

// Entry is a job and its place in the file.
type Entry struct {
	Job  *core.Job
	Line int
	// NextLine is where the rest of the file starts, or 0 inside an array.
	NextLine int
}

// Read yields the jobs of r. An invalid entry yields an error with its line, and reading
// continues. It ends after a read error or an entry of more than limit bytes.
func Read(r io.Reader, limit int) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		s := &splitter{in: bufio.NewReaderSize(UTF8(r), 64<<10), limit: limit, line: 1}
		for {
			text, line, err := s.next()
			if err == io.EOF {
				return
			}
			entry, last := Entry{Line: line}, err != nil
			if s.arrayLine == 0 {
				entry.NextLine = s.line + 1
			}
			if err == nil {
				entry.Job, err = decode(text)
			}
			if err != nil {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			if !yield(entry, err) || last {
				return
			}
		}
	}
}

// UTF8 removes a byte order mark and converts UTF-16, which Windows PowerShell writes.
func UTF8(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// decode reads an envelope, or the job of a dead-letter record as a replay would send it.
func decode(text []byte) (*core.Job, error) {
	job, err := core.DecodeAny(text)
	switch {
	case err == nil:
	case core.Members(text)["job"] != nil:
		entry := deadletter.Read(text)
		if entry.Err != nil {
			return nil, entry.Err
		}
		return deadletter.Revive(entry.Record.Job, time.Now())
	default:
		return nil, withHint(err, text)
	}
	if job.ID == "" {
		job.ID = core.NewID()
	}
	return job, nil
}

var (
	nonFinite     = regexp.MustCompile(`[:,[]\s*-?(NaN|Infinity)`)
	trailingComma = regexp.MustCompile(`,\s*[]}]`)
)

// withHint adds the likely cause to the error of a common mistake.
func withHint(err error, text []byte) error {
	hint := ""
	switch members := core.Members(text); {
	case bytes.HasPrefix(text, []byte("\x1f\x8b")):
		hint = "decompress the file first"
	case !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0:
		hint = "save the file as UTF-8"
	case bytes.HasPrefix(text, []byte("\x1b[")):
		hint = "remove the colours, for example with jq -M"
	case bytes.HasPrefix(text, []byte(`"{`)):
		hint = "the job is inside a string, which jq -r removes"
	case members != nil && members["jobType"] == nil:
		hint = `a job looks like {"jobType":"order.close","payload":{"id":7}}`
	case bytes.ContainsAny(text[:1], "#/`"):
		hint = "JSON has no comments or code fences"
	case members == nil && nonFinite.Match(text):
		hint = "JSON has no NaN or Infinity; write null"
	case members == nil && trailingComma.Match(text):
		hint = "remove the comma before the closing bracket"
	default:
		return err
	}
	return fmt.Errorf("%w (%s)", err, hint)
}
