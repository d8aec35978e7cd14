package rawjson

import (
	"fmt"
	"testing"
)

func TestMemberMapAcceptsOnlyObjects(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		` {"a" : [1, {}] ,"b":null, "\u0061":"x"} `: `map[a:"x" b:null]`,
		`{}`: `map[]`, ``: `nil`, ` `: `nil`, `[]`: `nil`, `null`: `nil`, `{`: `nil`, `{"a":1,}`: `nil`, `{} {}`: `nil`,
	} {
		got := "nil"
		if members := MemberMap([]byte(text)); members != nil {
			texts := map[string]string{}
			for name, value := range members {
				texts[name] = string(value)
			}
			got = fmt.Sprint(texts)
		}
		if got != want {
			t.Errorf("%q has %s, want %s", text, got, want)
		}
	}
}
