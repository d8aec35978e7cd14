package builtin

import (
	"bytes"
	"encoding/json"
	"html"
	"net/http"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	// maxBodyStart is how much of an error's body is searched for a message.
	maxBodyStart    = 16 << 10
	maxMessageRunes = 200
	// maxMessageDepth reaches the message in {"error": {"errors": [{"message": …}]}}.
	maxMessageDepth = 4
)

var (
	// messageMembers hold the cause in the JSON errors of common frameworks and in RFC 9457, the most specific first.
	messageMembers = []string{"message", "detail", "error_description", "msg", "title", "error", "errors"}

	htmlHeadings = []*regexp.Regexp{regexp.MustCompile(`(?is)<title[^>]*>(.*?)</title`), regexp.MustCompile(`(?is)<h1[^>]*>(.*?)</h1`)}
	// markup matches what a browser does not show, also if the end of the text cuts it short.
	markup = regexp.MustCompile(`(?is)<script.*?(</script>|$)|<style.*?(</style>|$)|<!--.*?(-->|$)|<[^>]*(>|$)`)
)

// bodyStart is an io.Writer that keeps the first maxBodyStart bytes.
type bodyStart []byte

func (b *bodyStart) Write(p []byte) (int, error) {
	room := maxBodyStart - len(*b)
	*b = append(*b, p[:min(len(p), room)]...)
	return len(p), nil
}

// messageOf returns the cause that the body of an HTTP error names, or "". It goes by the content,
// because servers send plain text and JSON as text/html too.
func messageOf(body []byte) string {
	body = bytes.TrimSpace(rawjson.TrimBOM(body))
	switch {
	case len(body) == 0:
		return ""
	case body[0] == '{', bytes.HasPrefix(body, []byte("[{")), json.Valid(body):
		return oneLineStart(jsonMessage(body, maxMessageDepth))
	case body[0] == '<':
		return oneLineStart(pageMessage(string(body)))
	case strings.HasPrefix(http.DetectContentType(body), "text/"):
		return oneLineStart(string(body))
	}
	return ""
}

// jsonMessage reads only messageMembers, because the others may repeat the payload. The end of value may be missing.
func jsonMessage(value []byte, depth int) string {
	decoder := json.NewDecoder(bytes.NewReader(value))
	first, _ := decoder.Token() // An invalid value has no message.
	if text, ok := first.(string); ok {
		return text
	}
	if depth == 0 {
		return ""
	}
	if first == json.Delim('[') {
		return jsonMessage(value[decoder.InputOffset():], depth-1)
	}
	if first != json.Delim('{') {
		return ""
	}
	members := leadingMembers(decoder)
	for _, name := range messageMembers {
		if text := jsonMessage(members[name], depth-1); text != "" {
			return text
		}
	}
	return ""
}

// leadingMembers returns the complete members of an open object, by their names in lower case.
func leadingMembers(decoder *json.Decoder) map[string]json.RawMessage {
	members := map[string]json.RawMessage{}
	for {
		token, _ := decoder.Token() // After an error it is no string.
		name, ok := token.(string)
		if !ok {
			return members
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return members
		}
		members[strings.ToLower(name)] = value
	}
}

// pageMessage returns the title or heading of a page, or else its visible text.
func pageMessage(page string) string {
	for _, heading := range htmlHeadings {
		match := heading.FindStringSubmatch(page)
		if match != nil && strings.TrimSpace(match[1]) != "" {
			page = match[1]
			break
		}
	}
	return html.UnescapeString(markup.ReplaceAllString(page, " "))
}

// oneLineStart returns the start of a text as valid UTF-8, with single spaces in place of control characters.
func oneLineStart(text string) string {
	printable := strings.Map(func(r rune) rune {
		if rawjson.ControlsTerminal(r) {
			return ' '
		}
		return r
	}, text)
	runes := []rune(strings.Join(strings.Fields(printable), " "))
	if len(runes) > maxMessageRunes {
		return string(runes[:maxMessageRunes]) + errtext.Ellipsis
	}
	return string(runes)
}
