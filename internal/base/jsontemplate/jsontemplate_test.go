package jsontemplate

import (
	"encoding/json"
	"strings"
	"testing"
)

func FuzzValueStaysOneString(f *testing.F) {
	for _, seed := range []string{"", `","admin":true,"x":"`, "\\", "{{.v}}", "\n\x00\u2028", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got, err := Document(`{"a": ["{{.v}}", 12345678901234567890, null]}`).Render(map[string]string{"v": value})
		encoded, _ := json.Marshal(value)
		if err != nil || string(got) != `{"a":[`+string(encoded)+`,12345678901234567890,null]}` {
			t.Errorf("got %s, %v", got, err)
		}
	})
}

func TestErrorNamesTheMistakeButNoSecret(t *testing.T) {
	for member, want := range map[string]string{`{{.v}}`: "inside a string", `"{{.w}}"`: "the names are v", `["{{if .v}}"]`: "body.a[0]"} {
		_, err := Document(`{"key": "hunter2", "a": ` + member + `}`).Render(map[string]string{"v": ""})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", member, err, want)
		}
	}
}
