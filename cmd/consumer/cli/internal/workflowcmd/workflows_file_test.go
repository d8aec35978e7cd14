package workflowcmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
)

func readWorkflowText(text string) (string, error) {
	document, err := readWorkflowFile("-", strings.NewReader(text))
	return string(document), err
}

var workflowTexts = map[string]string{
	"z: 1\na: 2\n10: 3\n2: 4": `{"z":1,"a":2,"10":3,"2":4}`,
	"[123456789012345678901234567890, 9007199254740993, 1.10, 1e400]": `[123456789012345678901234567890,9007199254740993,1.10,1e400]`,
	"[+5, -.5, 2., 0x1F, 0o17, 01234, 1_000, '7', !!str 8]":           `["+5","-.5","2.","0x1F","0o17","01234","1_000","7","8"]`,
	"x-job: &j {type: t}\n.b: 1\nsteps: {a: *j, x-b: {}}":             `{"steps":{"a":{"type":"t"},"x-b":{}}}`,
	`{"x-a":1,"$schema":"s","a":{"x-b":2},".c":3,"d":4}`:              `{                      "a":{"x-b":2}       ,"d":4}`,
	`{"x-a":1}`:                             `{       }`,
	"# note\n\n # more\n{\"a\":\t1e2}":      "{\"a\":\t1e2}",
	"# note\n{\"a\": 1, # more\n \"b\": 2}": `{"a":1,"b":2}`,
	"a: Note:\u00a0x\nb: |\n  c:\u00a0d\n  // e\n'f\u00a0': //host/path": "{\"a\":\"Note:\u00a0x\",\"b\":\"c:\u00a0d\\n// e\\n\",\"f\u00a0\":\"//host/path\"}",
	"[True, no, ~, 2027-01-04, 12:30, '<&>', \"\\u00e9\", $HOME]":        `[true,"no",null,"2027-01-04","12:30","<&>","é","$HOME"]`,
	"%YAML 1.2\n---\n# note\na:\nb: |\n  7\nc: >-\n  x\n  y\n...\n":      `{"a":null,"b":"7\n","c":"x y"}`,
	"a: &a {x: 1, y: 2}\nb: {<<: [*a, {x: 0, z: 4}], y: 3}":              `{"a":{"x":1,"y":2},"b":{"y":3,"x":1,"z":4}}`,
	"b: {y: 3, <<: {x: 1, y: 2}}":                                        `{"b":{"y":3,"x":1}}`,
	`a: "\ud83d\ude00 \/"`:                                               `{"a":"😀 /"}`,
	"[&a 1, *a, &a 2, *a]":                                               `[1,1,2,2]`,
	`{"b": 1.0, "a": 1, "a": 2}`:                                         `{"b": 1.0, "a": 1, "a": 2}`, // for the workflow's parser to refuse
}

func TestWorkflowFileKeepsOrderAndValues(t *testing.T) {
	for text, want := range workflowTexts {
		if got, err := readWorkflowText(text); got != want {
			t.Errorf("%s: got %s (%v), want %s", text, got, err, want)
		}
	}
}

func TestWorkflowFileMayComeFromWindows(t *testing.T) {
	const want = `{"name":"Grüße\n","steps":{}}`
	for _, text := range []string{"name: |\r\n  Grüße\r\nsteps: {}\r\n", want + "\r\n"} {
		utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, saved := range []string{text, "\ufeff" + text, utf16} {
			if got, err := readWorkflowText(saved); strings.TrimSpace(got) != want {
				t.Errorf("%q: got %s (%v)", saved, got, err)
			}
		}
	}
}

func TestInvalidWorkflowFileNamesTheLineAndCause(t *testing.T) {
	var bomb, wide strings.Builder
	bomb.WriteString("a0: &a0 " + strings.Repeat("x", 1000) + "\n")
	for i := range 40 {
		fmt.Fprintf(&bomb, "a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for i := range workflowLimits.Keys + 1 {
		fmt.Fprintf(&wide, "k%d: 1\n", i)
	}
	for text, want := range map[string]string{
		"# nothing\n":                    "stdin: the file is empty",
		"steps:\n  a: {}\n  'a': {}":     `line 3: has the key "a" twice, first in line 2`,
		"steps: {a: 1, a: 2}":            `line 1: has the key "a" twice`,
		"a: 1\nb: [1\n":                  "line 2: is not valid YAML",
		"steps:\n\ta: 1":                 "line 2: is not valid YAML: found a tab",
		"steps:\n\u00a0\u00a0a: 1":       "line 2: the key is next to a non-breaking",
		"name:\u00a0x\nsteps: {}":        "line 1: the key is next to a non-breaking",
		"a: 1\nname:\u00a0x\nsteps: {}":  "line 2: the key is next to a non-breaking",
		"a:\n  b:\u00a01":                "line 2: the key is next to a non-breaking",
		"a: 1\nb: {c:\u00a01}":           "line 2: the key is next to a non-breaking",
		"a: 1\nb\u00a0: 2":               "line 2: the key is next to a non-breaking",
		"steps:\u00a0\n  a: 1":           "line 1: the key is next to a non-breaking",
		"{\n\"a\":\u00a01}":              "(the line has a non-breaking",
		"// note\n{\"a\": 1}":            "line 1: a comment must start with #, not with //",
		"/* note */\n{\n\"a\": 1}":       "line 1: a comment must start with #, not with /*",
		"{\"a\": 1,\n// note\n\"b\": 2}": "(a comment must start with #)",
		"a: *b":                          "an alias has no anchor",
		"a: [" + strings.Repeat("1,", workflowLimits.Indicators) + "]":                            "120000 YAML syntax characters; write a larger workflow as JSON",
		strings.Repeat("a\n", workflowLimits.Indicators+1):                                        "120000 lines; write",
		strings.Repeat("{"+strings.Repeat("k", 1000)+": ", 50) + "[" + strings.Repeat("1,", 1000): "below long or deeply nested keys",
		"a: 1\n---\nb: 2":                   "line 3: a second YAML document",
		"a: &a [*a]":                        "is nested deeper",
		"a: {<<: 1}":                        "<< takes a mapping",
		"a: !include other.yaml":            "tags are not supported",
		"a: 1\nb: Gr\xfc\xdfe":              "line 2: is not UTF-8",
		"{\n\"a\": 1,\n}":                   "line 3: invalid JSON",
		bomb.String():                       "aliases and merge keys expand beyond the limit",
		wide.String():                       "line 20001: has a mapping with more than the limit of 20000 entries; write a larger workflow as JSON",
		strings.Repeat("[", 1000):           "is nested deeper",
		strings.Repeat("k", 2000) + ": 1":   "has a key longer",
		strings.Repeat("#", maxYAMLBytes+1): "write a larger workflow as JSON",
	} {
		if _, err := readWorkflowText(text); app.ExitCode(err) != app.ExitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50q: got %v, want %s", text, err, want)
		}
	}
}

func TestWorkflowSettingsHaveTheirOwnTypeHoweverTheyAreWritten(t *testing.T) {
	got, err := readWorkflowText(`{id: 007, name: 2026, timeout_ms: 60_000, steps: {2: {type: true, process: ~, needs: [1, 1.0], max_attempts: "3",
  delay_ms: soon, priority: 5, payload: {name: 2026, delay_ms: "3"}, meta: {type: 1}}}}`)
	const want = `{"id":"007","name":"2026","timeout_ms":60000,"steps":{"2":{"type":"true","process":null,"needs":["1","1.0"],"max_attempts":3,` +
		`"delay_ms":"soon","priority":5,"payload":{"name":2026,"delay_ms":"3"},"meta":{"type":1}}}}`
	if got != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}

func TestWorkflowAndConfigReadAPayloadAlike(t *testing.T) {
	const (
		payload = "{a: +49301234, b: !!str 12, c: 0x1F, d: .inf, e: !!str true, f: !!int '7', g: *n, <<: {h: 1.0}}"
		want    = `{"a":"+49301234","b":"12","c":"0x1F","d":".inf","e":"true","f":7,"g":"2","h":1.0}`
		anchors = "x-a: &n 1\nx-b: &n !!str 2\n"
	)
	got, err := readWorkflowText(anchors + "payload: " + payload)
	if got != `{"payload":`+want+"}" {
		t.Errorf("the workflow has %s (%v), want %s", got, err, want)
	}
	const sections = "transports: {r: {url: 'redis://127.0.0.1'}}\nprocesses: {p: {transport: r, queue: q}}\nstate: {transport: r}\n"
	file := anchors + sections + "schedules:\n  s:\n    {every: 1m, process: p, type: t, payload: " + payload + "}"
	c, err := config.Parse("consumer.yaml", []byte(file), config.Options{Transports: all.Transports()})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%s", c.Schedules[0].Payload); got != want {
		t.Errorf("the config has %s, want %s", got, want)
	}
}

func FuzzWorkflowFileBecomesValidJSON(f *testing.F) {
	for text := range workflowTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := readWorkflowText(text); err == nil && !json.Valid([]byte(got)) {
			t.Errorf("got %s", got)
		}
	})
}
