package keyspace

import (
	"regexp"
	"strings"
)

var globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`)

// StartingWith returns the SCAN pattern of the keys that start with a text.
func StartingWith(text string) string { return globEscaper.Replace(text) + "*" }

// QueuePattern returns a SCAN pattern that matches every key that [QueueOf] accepts.
func QueuePattern(prefix string) string { return globEscaper.Replace(prefix) + ":[rd]e[al][da]y:*" }

var prioritySuffix = regexp.MustCompile(`:(critical|high|medium|low|keys:[a-z]+)$`)

// QueueOf returns the queue, in the hashtag or plain style, that has key as a ready list, as one of its Groups or as its delay set.
func QueueOf(prefix, key string) (n Naming, ok bool) {
	name, ok := strings.CutPrefix(key, prefix+":ready:")
	if ok {
		name = prioritySuffix.ReplaceAllString(name, "")
	} else {
		name, ok = strings.CutPrefix(key, prefix+":delay:")
	}
	n = Naming{Queue: name, Prefix: prefix, Levels: true, Plain: true}
	if strings.HasPrefix(name, "{") {
		n.Plain = false
		n.Queue = strings.TrimSuffix(name[1:], "}")
		ok = ok && strings.HasSuffix(name, "}")
	}
	// No dead letter is counted, but the list must be one that the queue's user may read.
	n.Dead = prefix + ":dead:" + name
	return n, ok && n.Queue != ""
}
