package builtin

import (
	"html"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	// maxQuoteWords ends a quote at the same place however long its ids are, so that such errors have one [errtext.Cause].
	maxQuoteWords = 30
	maxQuoteRunes = 300
	// maxBodyStart has room for a quote of escaped characters or of deeply indented lines.
	maxBodyStart = 4 << 10
)

var (
	quoteWord = regexp.MustCompile(`[\pL\pN]+|` + regexp.QuoteMeta(errtext.Placeholder))
	// jsonEscapes matches the forms in which PHP and Python write slashes and letters outside ASCII. Such a message
	// is unreadable, and its cause would be a single placeholder.
	jsonEscapes = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4}|\\/)+`)
)

// bodyStart is an io.Writer that keeps the first maxBodyStart bytes.
type bodyStart []byte

func (b *bodyStart) Write(p []byte) (int, error) {
	room := maxBodyStart - len(*b)
	*b = append(*b, p[:min(len(p), room)]...)
	return len(p), nil
}

// quoteStart returns the start of a body as one line of valid UTF-8, without the values of the jobs' payloads.
func quoteStart(body []byte, payloads [][]byte) string {
	if len(body) == 0 { // Every success comes here.
		return ""
	}
	text := withoutValues(plainLine(string(rawjson.TrimBOM(body))), payloads)
	words := quoteWord.FindAllStringIndex(text, maxQuoteWords+1)
	if len(words) > maxQuoteWords {
		last := words[maxQuoteWords-1]
		text = text[:last[1]] + errtext.Ellipsis
	}
	runes := []rune(text)
	if len(runes) > maxQuoteRunes {
		return string(runes[:maxQuoteRunes]) + errtext.Ellipsis
	}
	return string(runes)
}

// plainLine decodes escaped characters, and puts single spaces in place of control characters.
func plainLine(text string) string {
	text = jsonEscapes.ReplaceAllStringFunc(text, func(escapes string) string { return rawjson.Unquote([]byte(`"` + escapes + `"`)) })
	isBlank := func(r rune) bool { return r == ' ' || rawjson.ControlsTerminal(r) }
	return strings.Join(strings.FieldsFunc(html.UnescapeString(text), isBlank), " ")
}
