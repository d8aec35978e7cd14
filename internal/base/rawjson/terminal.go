package rawjson

import (
	"bytes"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// ControlsTerminal reports whether a terminal would act on r, or reorder its output, instead of printing it.
func ControlsTerminal(r rune) bool {
	return unicode.IsControl(r) || (r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp))
}

// ForTerminal escapes the characters that JSON allows inside strings although they control a terminal. The
// value of the text does not change. A text without such characters is returned as it is.
func ForTerminal(text []byte) []byte {
	var out []byte
	for {
		i := bytes.IndexFunc(text, func(r rune) bool { return r > '~' && ControlsTerminal(r) })
		switch {
		case i < 0 && out == nil:
			return text
		case i < 0:
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[i:])
		out = fmt.Appendf(append(out, text[:i]...), `\u%04x`, r)
		text = text[i+size:]
	}
}

// TerminalWriter applies ForTerminal to each write, which must consist of whole characters. Those of
// json.Encoder and slog's handlers do.
func TerminalWriter(w io.Writer) io.Writer { return terminalWriter{w} }

type terminalWriter struct{ w io.Writer }

func (t terminalWriter) Write(text []byte) (int, error) {
	if _, err := t.w.Write(ForTerminal(text)); err != nil {
		return 0, err
	}
	return len(text), nil
}
