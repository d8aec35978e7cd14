package rawjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// Marshal is json.Marshal without HTML escaping. Raw values (see IsRaw) are trimmed but not
// validated.
func Marshal(value any) ([]byte, error) {
	switch v := value.(type) {
	case nil:
		return []byte("null"), nil
	case json.RawMessage:
		return bytes.Trim(v, " \t\r\n"), nil
	case []byte:
		return bytes.Trim(v, " \t\r\n"), nil
	case string:
		if !strings.ContainsFunc(v, isUnusual) {
			return AppendString(make([]byte, 0, len(v)+len(`""`)), v), nil
		}
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(value); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

// isUnusual covers the characters that AppendString and encoding/json may spell differently.
func isUnusual(r rune) bool { return r < ' ' || r > '~' }

// IsRaw reports whether Marshal passes value through instead of encoding it.
func IsRaw(value any) bool {
	switch value.(type) {
	case json.RawMessage, []byte:
		return true
	}
	return false
}

// AppendString appends text as a JSON string with minimal escaping. Invalid UTF-8 becomes
// U+FFFD.
func AppendString(dst []byte, text string) []byte {
	dst = append(dst, '"')
	start := 0 // first byte not yet copied
	for i := 0; i < len(text); {
		c := text[i]
		if ' ' <= c && c < utf8.RuneSelf && c != '"' && c != '\\' {
			i++
			continue
		}
		if c < utf8.RuneSelf {
			dst = append(dst, text[start:i]...)
			dst = appendEscape(dst, c)
			i++
			start = i
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && size == 1 {
			dst = append(dst, text[start:i]...)
			dst = append(dst, "\uFFFD"...)
			start = i + 1
		}
		i += size
	}
	dst = append(dst, text[start:]...)
	return append(dst, '"')
}

func appendEscape(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\b':
		return append(dst, '\\', 'b')
	case '\f':
		return append(dst, '\\', 'f')
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}
