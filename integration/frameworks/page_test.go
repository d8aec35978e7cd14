package frameworks

import (
	"os"
	"regexp"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// fromPage returns the group of a pattern's first match on a page of the manual.
func fromPage(t *testing.T, page, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(e2e.Docs("docs/" + page))
	testenv.Must(t, err)
	match := regexp.MustCompile("(?s)" + pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no %s", page, pattern)
	}
	return string(match[1])
}

// firstExample returns the first block of a language on a page of the manual.
func firstExample(t *testing.T, page, language string) string {
	t.Helper()
	return fromPage(t, page, "```"+language+"\n(.*?)```")
}
