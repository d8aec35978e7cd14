package rawjson

import "regexp"

var wordPattern = regexp.MustCompile(`[\w.-]+`)

// LongestWord returns the longest part of a text that encoders write without an escape. So a search for
// it in JSON finds the strings that contain the text.
func LongestWord(text string) (longest string) {
	for _, word := range wordPattern.FindAllString(text, -1) {
		if len(word) > len(longest) {
			longest = word
		}
	}
	return longest
}
