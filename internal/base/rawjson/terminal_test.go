package rawjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func FuzzTerminalWriterKeepsTheValue(f *testing.F) {
	for _, text := range []string{"plain é", "\u009b2J", "a\u202eb\u2066", "\x7f", "\\\u0085", "\u2028"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		var out bytes.Buffer
		encoded := AppendString(nil, text)
		n, _ := TerminalWriter(&out).Write(encoded)
		var parsed string
		err := json.Unmarshal(out.Bytes(), &parsed)
		if err != nil || parsed != text || n != len(encoded) || strings.ContainsAny(out.String(), "\x7f\u0085\u009b\u2028\u202e\u2066") {
			t.Errorf("%q became %q: %v", text, out.String(), err)
		}
	})
}
