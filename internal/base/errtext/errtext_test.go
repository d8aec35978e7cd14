package errtext

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzCutKeepsStartAndEnd(f *testing.F) {
	for limit := -1; limit < 24; limit++ {
		f.Add("a😀ä€😀ä€z", limit)
		f.Add("bad\xff\xfebytes\xe2\x82", limit)
	}
	f.Fuzz(func(t *testing.T, text string, limit int) {
		text = strings.ReplaceAll(text, Ellipsis, "_")
		got, valid := Cut(text, limit), strings.ToValidUTF8(text, "?")
		head, tail, _ := strings.Cut(got, Ellipsis)
		ok := got == valid
		limit = max(limit, 0)
		if len(valid) > limit {
			ok = len(got) <= limit && min(len(head), len(tail)) >= limit/2-5 && strings.HasPrefix(valid, head) && strings.HasSuffix(valid, tail)
		}
		if !ok || !utf8.ValidString(got) {
			t.Errorf("Cut(%q, %d) = %q", text, limit, got)
		}
	})
}

func TestSummaryShowsTheCause(t *testing.T) {
	python := "Traceback (most recent call last):\n" + strings.Repeat("  File \"app.py\", line 3, in f\n    f()\n    ^^^\n", 200)
	for text, want := range map[string]string{
		python + "KeyError: 'id'\n": "KeyError: 'id'",
		python + "OSError\n\nDuring handling:\n\n" + python + "Invalid: 1 error\n  id": "Invalid: 1 error\n  id",
		"TypeError: no id" + strings.Repeat("\n    at f (app.js:1:2)", 500):            "TypeError: no id",
		"Error: no id\nStack trace:\n#0 app.php(3): f()\n#1 {main}":                    "Error: no id",
		"close order: load customer: query: disk is full":                              "close order: l…y: disk is full",
	} {
		if got := Summary(Cut(text, 4096), 30); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestErrorsAreCutBetweenCharacters(t *testing.T) {
	t.Parallel()
	for _, text := range []string{strings.Repeat("ä", 4000), "x" + strings.Repeat("€", 4000), strings.Repeat("x", maxError), strings.Repeat("\xff", 5000)} {
		got := ForRecord(text)
		if len(got) > maxError || len(got) < min(len(text), maxError)-3 || !utf8.ValidString(got) {
			t.Errorf("%q…: %d bytes", text[:4], len(got))
		}
	}
}
