package rawjson

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestWithoutDataKeepsOnlyStructFields(t *testing.T) {
	type line struct{ Price int8 }
	type order struct {
		Lines  [][]*line       `json:"lines"`
		ByMail map[string]line `json:"by_mail"`
		ByID   map[int]string  `json:"by_id"`
		Blob   []byte          `json:"blob"`
	}
	for document, field := range map[string]string{
		`{"lines":[[{},{"price":777}]]}`:            "lines.price",
		`{"by_mail":{"secret.price":{"price":""}}}`: "by_mail",
		`{"by_id":{"secret":""}}`:                   "by_id",
		`{"blob":"secret"}`:                         "blob",
		`["secret"]`:                                "",
	} {
		var target order
		err := WithoutData(json.Unmarshal([]byte(document), &target), &target)
		mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
		if !ok || mismatch.Field != field || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "777") {
			t.Errorf("%s: %v, want the field %q", document, err, field)
		}
	}
}
