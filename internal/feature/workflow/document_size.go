package workflow

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// A decoded list or map takes many times the size of its text, so the counts are checked on the text.
// Invalid JSON is left for the decoder to report.

var (
	errTooManyNeeds = fmt.Errorf("the steps have more than %d needs in all: put one step between two large groups", MaxNeeds)
	errLargeMeta    = fmt.Errorf("meta has more than %d members", maxMetaMembers)
)

// checkDocumentCounts is checkCounts for a whole Document.
func checkDocumentCounts(document []byte) error {
	for name, value := range membersOf(document) {
		if !isField(name, "steps") {
			continue
		}
		if err := checkCounts(value); err != nil {
			return err
		}
	}
	return nil
}

// checkCounts refuses an object of steps with too many needs or members of meta.
func checkCounts(steps []byte) error {
	needs := 0
	for step, fields := range membersOf(steps) {
		meta := 0
		for name, value := range membersOf(fields) {
			switch {
			case isField(name, "needs"):
				needs += countItems(value)
			case isField(name, "meta"):
				for range membersOf(value) {
					meta++
				}
			}
		}
		switch {
		case needs > MaxNeeds:
			return StepError(string(step), errTooManyNeeds)
		case meta > maxMetaMembers:
			return StepError(string(step), errLargeMeta)
		}
	}
	return nil
}

// isField ignores case, as the decoder does.
func isField(name []byte, field string) bool { return bytes.EqualFold(name, []byte(field)) }

// membersOf yields the names and values of a JSON object, and nothing for another value.
func membersOf(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		start := rawjson.SkipSpace(text, 0)
		if start == len(text) || text[start] != '{' {
			return
		}
		object := rawjson.OpenObject(text, start)
		var m rawjson.Member
		for object.Next(&m) {
			if !yield(m.Name(text), m.Value.Of(text)) {
				return
			}
		}
	}
}

// countItems returns the length of a valid JSON array, and 0 for another value.
func countItems(value []byte) (n int) {
	if value[0] != '[' {
		return 0
	}
	for at := 0; value[at] != ']'; n++ {
		end, ok := rawjson.ScanValue(value, rawjson.SkipSpace(value, at+1))
		if !ok { // the array is empty
			break
		}
		at = rawjson.SkipSpace(value, end)
	}
	return n
}
