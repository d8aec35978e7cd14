package main

import (
	"strings"
	"testing"
)

func TestWordCount(t *testing.T) {
	for name, test := range map[string]struct{ text, want string }{
		"the sum has the words of every line": {sample, `split     succeeded
sum       succeeded  19
clean-up  succeeded
line-1    succeeded  7
line-2    succeeded  6
line-3    succeeded  6
workflow succeeded
`},
		"the clean-up runs after a failure": {"", `split     failed     the text is empty
sum       skipped
clean-up  succeeded
workflow failed
`},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			if err := run(t.Context(), "", test.text, &out); err != nil {
				t.Fatal(err)
			}
			if out.String() != test.want {
				t.Errorf("output:\n%s\nwant:\n%s", &out, test.want)
			}
		})
	}
}
