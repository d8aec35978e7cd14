// Package jobfile reads the files that publish --file takes: envelopes, REST bodies or
// dead-letter records as JSON lines, as a JSON array, or as the indented objects that jq prints.
package jobfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/textfile"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/web/rest"
)

// Entry is a job and its position in the file.
type Entry struct {
	core.Outgoing
	Line int
	// NextLine is where the rest of the file starts, or 0 inside an array.
	NextLine int
}

// Read yields the jobs of r. An invalid entry yields an error with its line, and reading
// continues. It ends after a read error or an entry of more than limit bytes.
func Read(r io.Reader, limit int, process *config.Process) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		s := &splitter{in: bufio.NewReaderSize(textfile.NewReader(r), 64<<10), limit: limit, line: 1}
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
				entry.Outgoing, err = decode(text, process)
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

// decode reads an envelope, a REST body, or the job of a dead-letter record as a replay would send it.
func decode(text []byte, process *config.Process) (out core.Outgoing, err error) {
	members := rawjson.MemberMap(text)
	out.Job, err = core.DecodeAny(text)
	switch {
	case err == nil && (members["delay_ms"] != nil || members["max_attempts"] != nil):
		return decodeMixed(out.Job.Type, members, process)
	case err == nil:
		if out.Job.ID == "" {
			out.Job.ID = jobid.New()
		}
		return out, nil
	case members["job"] != nil:
		entry := deadletter.Read(text).For(process.Parser())
		if entry.Err != nil {
			return out, entry.Err
		}
		out.Job, err = deadops.Revive(entry.Record.Job, time.Now())
		return out, err
	case members["type"] != nil && members["jobType"] == nil && utf8.Valid(text):
		return rest.DecodeJob(text, process)
	}
	return out, withHint(err, text)
}

// decodeMixed reads an envelope with REST's delay_ms or max_attempts. They are removed, so that
// an exported copy is not delayed again. Other unknown members pass through.
func decodeMixed(jobType string, members map[string]json.RawMessage, process *config.Process) (core.Outgoing, error) {
	delay, attempts := members["delay_ms"], members["max_attempts"]
	body, _ := json.Marshal(map[string]any{"type": jobType, "delay_ms": delay, "max_attempts": attempts}) // DecodeJob refuses an empty body
	options, err := rest.DecodeJob(body, process)
	if err != nil {
		return options, err
	}
	var kept []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if key, _ := json.Marshal(name); name != "delay_ms" && name != "max_attempts" {
			kept = append(kept, string(key)+":"+string(members[name]))
		}
	}
	out, err := decode([]byte("{"+strings.Join(kept, ",")+"}"), process)
	out.Delay = options.Delay
	if err == nil && attempts != nil {
		out.Job.MaxAttempts = options.Job.MaxAttempts
	}
	return out, err
}

var (
	nonFinite     = regexp.MustCompile(`[:,[]\s*-?(NaN|Infinity)`)
	trailingComma = regexp.MustCompile(`,\s*[]}]`)
)

// withHint adds the likely cause to the error of a common mistake.
func withHint(err error, text []byte) error {
	hint := ""
	members := rawjson.MemberMap(text)
	switch {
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
