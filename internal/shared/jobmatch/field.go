package jobmatch

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Field is a place in a job, such as payload.items.0.sku or meta.tenantId.
type Field struct {
	Name   string
	IsMeta bool
	path   []string
}

// ValidFields is ParseField for names that the config has checked.
func ValidFields(names []string) []Field {
	fields := make([]Field, len(names))
	for i, name := range names {
		fields[i], _ = ParseField(name)
	}
	return fields
}

// ParseField reads the name of a field. Its path has the syntax of a format's mapping.
func ParseField(name string) (Field, error) {
	root, rest, hasPath := strings.Cut(name, ".")
	hasUnknownRoot := root != "payload" && root != "meta"
	if hasUnknownRoot || !hasPath {
		return Field{}, fmt.Errorf("%q is not a field like payload.orderId or meta.tenantId", name)
	}
	path, err := rawjson.SplitPath(rest)
	if err != nil {
		return Field{}, fmt.Errorf("field %q %w", name, err)
	}
	return Field{Name: name, IsMeta: root == "meta", path: path}, nil
}

// Path returns the member names and array indexes below payload or meta. Do not change it.
func (f Field) Path() []string { return f.path }

// Value returns the JSON of the field in a job, or nil.
func (f Field) Value(payload, meta []byte) []byte {
	if f.IsMeta {
		return rawjson.At(bytes.TrimSpace(meta), f.path...)
	}
	return rawjson.At(bytes.TrimSpace(payload), f.path...)
}

// KeyIn returns the text under which an index lists a job. ok is false if the job can meet no
// condition on the field. Jobs with one key may still differ, as "1.0" does from "1".
func (f Field) KeyIn(payload, meta []byte) (key string, ok bool) {
	value := f.Value(payload, meta)
	switch {
	case !isScalar(value):
		return "", false
	case value[0] == '"':
		return keyOf(rawjson.Unquote(value)), true
	}
	return keyOf(string(value)), true
}

func isScalar(value []byte) bool { return len(value) > 0 && value[0] != '{' && value[0] != '[' }

// keyOf must not change between releases, because indexes are stored.
func keyOf(text string) string { return cmp.Or(canonicalNumber(text), text) }

// canonicalNumber returns one text for all spellings of a JSON number, and "" for any other text. It
// works on the digits, because a float64 cannot tell large ids apart.
func canonicalNumber(text string) string {
	end, ok := rawjson.ScanNumber([]byte(text), 0)
	if !ok || end < len(text) {
		return ""
	}
	mantissa, exponentText, _ := strings.Cut(strings.ToLower(text), "e")
	exponent, err := strconv.ParseInt(cmp.Or(exponentText, "0"), 10, 32)
	if err != nil {
		return ""
	}
	unsigned := strings.TrimPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(unsigned, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	significant := strings.TrimRight(digits, "0")
	if significant == "" {
		return "0"
	}
	exponent += int64(len(digits) - len(significant) - len(fraction))
	sign := mantissa[:len(mantissa)-len(unsigned)]
	return sign + significant + "e" + strconv.FormatInt(exponent, 10)
}
