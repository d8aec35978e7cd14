package rawjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func FuzzWriteIndentedAgreesWithTheStandardLibrary(f *testing.F) {
	for _, seed := range []string{
		`1`, `"a,:[{\"\\"`, `[]`, `{}`, `[[],{},[{}]]`, `{"a":[1,{"b":null}],"}":"]"}`,
		strings.Repeat("[", MaxIndent) + "1,2" + strings.Repeat("]", MaxIndent),
		strings.Repeat(`{"a":[0,`, MaxIndent) + "1" + strings.Repeat("]}", MaxIndent),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var compact, want, got, again bytes.Buffer
		if json.Compact(&compact, text) != nil {
			return
		}
		if err := WriteIndented(&got, compact.Bytes()); err != nil {
			t.Fatal(err)
		}
		if err := json.Compact(&again, got.Bytes()); err != nil || again.String() != compact.String() {
			t.Fatalf("%s became %s (%v)", &compact, &got, err)
		}
		if err := json.Indent(&want, compact.Bytes(), "", "  "); err != nil {
			t.Fatal(err)
		}
		tooDeep := "\n" + strings.Repeat("  ", MaxIndent+1)
		if strings.Contains(got.String(), tooDeep) || (!strings.Contains(want.String(), tooDeep) && got.String() != want.String()) {
			t.Errorf("got %s, want %s", &got, &want)
		}
	})
}
