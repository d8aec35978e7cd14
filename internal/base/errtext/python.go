package errtext

import (
	"regexp"
	"strings"
)

// pythonFrames matches a traceback up to its last frame.
var pythonFrames = regexp.MustCompile(`(?s:^.*)\n  File ".*(?:\n .*)*\n`)

// minTracebackBytes leaves room for the last frame, by which Summary finds the message.
const minTracebackBytes = 2 << 10

// cutTraceback is Cut for a text that may be a traceback. A long message, such as SQLAlchemy's with
// its query, starts in the middle of the text. Frames and message therefore each keep their ends.
func cutTraceback(text string, maxBytes int) string {
	inner := firstOfGroup(text)
	if inner != text {
		text = Ellipsis + "\n" + inner
	}
	frames := pythonFrames.FindString(text)
	message := text[len(frames):]
	if frames == "" || len(message) < maxBytes/4 {
		return cutMiddle(text, maxBytes)
	}
	message = cutMiddle(message, max(maxBytes/2, maxBytes-len(frames)))
	return cutMiddle(frames, maxBytes-len(message)) + message
}

// firstOfGroup returns the traceback of the first exception in an ExceptionGroup, at any depth. It
// returns any other text unchanged.
func firstOfGroup(text string) string {
	const opening, closing = "\n  +-+---------------- 1 ----------------\n", "+------------------------------------"
	start := strings.LastIndex(text, opening)
	if start < 0 || !strings.HasSuffix(strings.TrimSpace(text), closing) {
		return text
	}
	var inner strings.Builder
	for line := range strings.Lines(text[start+len(opening):]) {
		line = strings.TrimLeft(line, " ")
		if strings.HasPrefix(line, "+--") {
			break
		}
		if strings.HasPrefix(line, "+-+") {
			inner.Reset()
		} else {
			inner.WriteString(strings.TrimPrefix(strings.TrimPrefix(line, "|"), " "))
		}
	}
	return strings.TrimSpace(inner.String())
}
