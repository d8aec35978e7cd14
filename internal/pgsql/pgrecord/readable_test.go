package pgrecord

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestReadable(t *testing.T) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	for value, want := range map[string]string{
		``:                       ``,
		` {"b": 1.0, "a": "é"} `: ` {"b": 1.0, "a": "é"} `,
		`"\ud83d\ude00"`:         `"\ud83d\ude00"`,
		`"\ud7ff"`:               `"\ud7ff"`,
		`"\\u0000"`:              `"\\u0000"`,
		`"\\\u0000"`:             `"\\\ufffd"`,
		`{"\u0000":"\uD83D"}`:    `{"\ufffd":"\ufffd"}`,
		`"\uDC00"`:               `"\ufffd"`,
		`"\ude00\ud83d"`:         `"\ufffd\ufffd"`,
		`"\ud83d\ud83d\ude00"`:   `"\ufffd\ud83d\ude00"`,
		"\"a\xffb\"":             "\"a\uFFFDb\"",
		`{"cut":`:                `null`,
		nested(maxDepth):         nested(maxDepth),
		nested(maxDepth + 1):     `null`,
	} {
		text, exact := readable([]byte(value))
		if text != want || (exact == nil) != (value == want) {
			t.Errorf("%.40q gives %.40q and %.40q, want %.40q", value, text, exact, want)
		}
	}
}

func FuzzReadable(f *testing.F) {
	for _, seed := range []string{`{"a":[1,"\u0000"]}`, `"\ud83d\ude00\ud83d"`, "\"\xff\\\\\"", `[`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		text, exact := readable(value)
		stored := text
		if exact != nil {
			stored = string(exact)
		}
		if stored != string(value) {
			t.Fatalf("%q comes back as %q", value, stored)
		}
		if text != "" && (!json.Valid([]byte(text)) || !utf8.ValidString(text)) {
			t.Fatalf("%q gives %q, which is not JSON", value, text)
		}
		var decoded string
		if json.Unmarshal([]byte(text), &decoded) == nil && strings.Contains(decoded, "\x00") {
			t.Fatalf("%q gives %q, which has NUL", value, text)
		}
		again, _ := readable([]byte(text))
		if again != text {
			t.Fatalf("%q gives %q, and then %q", value, text, again)
		}
	})
}
