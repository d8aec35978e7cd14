package outcome

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/errtext"
)

const (
	// maxPayloadBytes is how much of a payload is searched for values that its error repeats.
	maxPayloadBytes = 16 << 10
	// minValueBytes leaves short values alone, which are likely to be ordinary words of the error.
	minValueBytes = 4
)

// causeOf is errtext.Cause without the texts of the job's payload. Cause alone keeps a value that looks
// like a word or a name, and a problem's message goes to a chat.
func causeOf(errText string, payload []byte) string {
	// A number stands in for each value, because Cause replaces numbers.
	const standIn = "1000000"
	for _, value := range textsOf(payload) {
		errText = replaceWords(errText, value, standIn)
	}
	return errtext.Cause(errText)
}

// textsOf returns the string values of a JSON text that may be cut short, the longest first. The names
// of members are no values.
func textsOf(payload []byte) (texts []string) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	for {
		token, err := decoder.Token()
		if err != nil {
			break
		}
		text, _ := token.(string)
		rest := bytes.TrimLeft(payload[decoder.InputOffset():], " \t\r\n")
		if len(text) >= minValueBytes && !bytes.HasPrefix(rest, []byte(":")) {
			texts = append(texts, text)
		}
	}
	slices.SortFunc(texts, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return texts
}

// replaceWords replaces the occurrences of old that are not inside a longer English word.
func replaceWords(text, old, replacement string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, old)
		out.WriteString(before)
		if !found {
			return out.String()
		}
		previous, _ := utf8.DecodeLastRuneInString(before)
		next, _ := utf8.DecodeRuneInString(after)
		if unicode.Is(unicode.Latin, previous) || unicode.Is(unicode.Latin, next) {
			out.WriteString(old)
		} else {
			out.WriteString(replacement)
		}
		text = after
	}
}
