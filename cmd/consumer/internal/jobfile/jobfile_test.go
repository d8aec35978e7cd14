package jobfile

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/goconsumer/consumer/internal/config"
)

const (
	first  = `{"jobId":"a","jobType":"t","payload":{"text":"é}\"\\","n":9007199254740993}}`
	second = `{"jobId":"b","jobType":"t","payload":[{"x":1.0}]}`
)

// summary lists each entry as its id and compacted payload, or as its error.
func summary(t *testing.T, text string) []string {
	t.Helper()
	var out []string
	for entry, err := range Read(strings.NewReader(text), 1<<10, &config.Process{}) {
		if err != nil {
			out = append(out, err.Error())
			continue
		}
		var payload bytes.Buffer
		if err := json.Compact(&payload, entry.Job.Payload); err != nil {
			t.Fatal(err)
		}
		out = append(out, entry.Job.ID+" "+payload.String())
	}
	return out
}

func indented(text, indent string) string {
	var out bytes.Buffer
	_ = json.Indent(&out, []byte(text), "", indent)
	return out.String() + "\n"
}

func TestEveryLayoutGivesTheSameJobs(t *testing.T) {
	lines, array := first+"\n"+second+"\n", "["+first+","+second+"]"
	little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(lines)
	big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(array)
	want := []string{`a {"text":"é}\"\\","n":9007199254740993}`, `b [{"x":1.0}]`}
	for name, text := range map[string]string{
		"lines":             lines,
		"CRLF, blank lines": strings.ReplaceAll(lines, "\n", "\r\n\r\n"),
		"joined":            first + second,
		"byte order marks":  "\ufeff" + first + "\n\ufeff" + second,
		"array":             array,
		"several arrays":    "[" + first + "]\n[]\n[" + second + "]",
		"indented array":    indented(array, "\t"),
		"indented objects":  indented(first, "  ") + indented(second, ""),
		"jq --seq":          "\x1e" + first + "\n\x1e" + second + "\n",
		"UTF-16 LE":         little,
		"UTF-16 BE":         big,
		"REST bodies":       strings.NewReplacer("jobId", "id", "jobType", "type").Replace(lines),
		"with a delay":      strings.ReplaceAll(lines, `"t",`, `"t","delay_ms":5,`),
		"dead letters":      `[{"job":` + first + `,"at":1},{"job":` + second + `}]`,
	} {
		if got := summary(t, text); !slices.Equal(got, want) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestErrorsNameTheLineAndTheCause(t *testing.T) {
	for text, want := range map[string][]string{
		"{\"jobType\":\n" + second + "\nnull": {"line 1: not JSON", "b ", "line 3: not a JSON object"},
		"{\"jobType\":\"cut\n" + second:       {"line 1: not JSON", "b "},
		"\n[" + second + ",":                  {"b ", "line 2: the array that starts here is not closed"},
		`// jobs`:                             {"no comments"},
		`{"n": NaN}`:                          {"no NaN"},
		`{"n": 1,}`:                           {"remove the comma"},
		"[1]":                                 {"line 1: not a JSON object"},
		`{"type":"x","delay":1}`:              {`unknown field "delay"`},
		`{"type":"x","process":"other"}`:      {`for process "other"`},
		`{"type":"x","priority":"high"}`:      {"priority: none"},
		`{"jobType":"x","delay_ms":"5s"}`:     {"delay_ms cannot be a JSON string"},
		`{"name":"x"}`:                        {`no jobType (a job looks like`},
		strconv.Quote(second):                 {"jq -r"},
		"\ufeff" + "{\"jobType\":\"\xe9\"}":   {"save the file as UTF-8"},
		"\n{" + strings.Repeat(" ", 2000) + "}\n" + second: {"line 2: the entry is longer than the limit of 1024 bytes"},
	} {
		if got := summary(t, text); !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("%.40q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{first, `{"type":"t"}`, `{"topic":"t","delay_ms":1}`, "[" + second, `\`, "\xff\xfe{", "}\n{\""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		summary(t, text) // terminates, and yields only valid payloads
		payload, _ := json.Marshal([]string{text[:min(len(text), 100)]})
		job := `{"jobId":"a","jobType":"t","payload":` + string(payload) + `}`
		got := summary(t, job+indented("["+job+"]", " "))
		if want := "a " + string(payload); !slices.Equal(got, []string{want, want}) {
			t.Errorf("got %q, want %q twice", got, want)
		}
	})
}

func TestSpoolWithoutATemporaryDirectoryIsBounded(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()+"/missing")
	if _, err := NewSpool().Write(make([]byte, maxSpoolMemory+1)); err == nil || !strings.Contains(err.Error(), "TMPDIR") {
		t.Errorf("got %v, want an error that names TMPDIR", err)
	}
}
