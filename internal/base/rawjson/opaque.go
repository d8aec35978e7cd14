package rawjson

import (
	"encoding/base64"
	"slices"
	"unicode/utf8"
)

// Opaque returns {"base64": BYTES} for any bytes, with the member "value" if they are also text.
func Opaque(body []byte) []byte {
	object := []byte{'{'}
	if isText(body) {
		object = append(object, `"value":`...)
		object = AppendString(object, string(body))
		object = append(object, ',')
	}
	object = append(object, `"base64":"`...)
	object = base64.StdEncoding.AppendEncode(object, body)
	return append(object, `"}`...)
}

// isText reports whether body is UTF-8 without control characters other than white space.
func isText(body []byte) bool {
	isControl := func(c byte) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' }
	return utf8.Valid(body) && !slices.ContainsFunc(body, isControl)
}
