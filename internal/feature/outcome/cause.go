package outcome

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

const (
	// maxPayloadBytes is how much of a payload is searched for values that its error repeats.
	maxPayloadBytes = 16 << 10
	// minValueBytes leaves short values alone, which are likely to be ordinary words of the error.
	minValueBytes = 4
	// maxNameBytes is the longest value whose single words are removed too. A longer one is prose, whose
	// words any error may have.
	maxNameBytes = 100
	// minFragmentBytes is the shortest word that counts as a part of a value, such as the start of a token.
	minFragmentBytes = 8

	// standIn replaces a value. It is a number, because errtext.Cause replaces numbers.
	standIn = "1000000"
)

var word = regexp.MustCompile(`[\pL\pN_]+`)

// causeOf is errtext.Cause without the texts of the job's payload. Cause alone keeps a value that looks
// like a word or a name, and a problem's message goes to a chat.
func causeOf(errText string, payload []byte) string {
	var words []string
	for _, value := range textsOf(payload) {
		errText = replaceWords(errText, value, standIn)
		if len(value) <= maxNameBytes {
			words = append(words, word.FindAllString(strings.ToLower(value), -1)...)
		}
	}
	errText = word.ReplaceAllStringFunc(errText, func(found string) string {
		lower := strings.ToLower(found)
		isWord := len(lower) >= minValueBytes && slices.Contains(words, lower)
		isFragment := len(lower) >= minFragmentBytes && slices.ContainsFunc(words, func(w string) bool { return strings.Contains(w, lower) })
		if isWord || isFragment {
			return standIn
		}
		return found
	})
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
