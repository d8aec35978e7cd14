package rawjson_test

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

func TestAtFollowsNamesAndIndexes(t *testing.T) {
	t.Parallel()
	document := []byte(`{"a": 0, "\u0061": {"0": "name", "list": [ 1 , [], {"b": null} ]}}`)
	for path, want := range map[string]string{
		"a.0": `"name"`, "a.list.0": "1", "a.list.1": "[]", "a.list.2.b": "null",
		"b": "", "a.list.3": "", "a.list.-1": "", "a.list.x": "", "a.list.1.0": "", "a.0.0": "", "b.c": "",
	} {
		if got := rawjson.At(document, strings.Split(path, ".")...); string(got) != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
	}
}

func TestObjectsAreTakenApartAndPutTogether(t *testing.T) {
	t.Parallel()
	object := []byte("{")
	for name, value := range rawjson.Members([]byte(`{"a": 1, "b\n": [2], "stop": 3, "c": 4}`)) {
		if name == "stop" {
			break
		}
		object = rawjson.AppendMember(object, name, rawjson.Container(value))
	}
	if want := `{"a":{"value":1},"b\n":[2]`; string(object) != want {
		t.Errorf("got %s, want %s", object, want)
	}
	for name := range rawjson.Members([]byte(`["a":1}`)) {
		t.Errorf("a list has the member %s", name)
	}
	for value := range rawjson.Elements([]byte(`"1"`)) {
		t.Errorf("a string has the element %s", value)
	}
}

func TestDeeperThanIgnoresStringsAndSiblings(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`[[[]]]`: true, `[{"a":{}}]`: true, `[[]]`: false, `[[],[],{},{}]`: false, `[["[[[\"[["]]`: false, `["\\",[[]]]`: true,
	} {
		if got := rawjson.DeeperThan([]byte(text), 2); got != want {
			t.Errorf("%s: %t", text, got)
		}
	}
}

// FuzzPath compares the children of a value with those that encoding/json finds.
func FuzzPath(f *testing.F) {
	f.Add([]byte(`{"a":[1,"]"],"a":2}`))
	f.Add([]byte(` [ {"b":[]} , null ] `))
	f.Fuzz(func(t *testing.T, text []byte) {
		rawjson.DeeperThan(text, 1)
		rawjson.At(text, "0", "a")
		value, ok := rawjson.Trimmed(text)
		children := map[string]json.RawMessage{}
		var elements []json.RawMessage
		if ok && json.Unmarshal(value, &children) != nil && json.Unmarshal(value, &elements) == nil {
			for i, element := range elements {
				children[strconv.Itoa(i)] = element
			}
		}
		for name, want := range children {
			if got := rawjson.At(value, name); !bytes.Equal(got, want) {
				t.Errorf("%q of %s is %s, want %s", name, value, got, want)
			}
		}
	})
}
