package compat

import (
	"regexp"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

func TestEveryBreakHasAnUpgradeStep(t *testing.T) {
	t.Parallel()
	version := regexp.MustCompile(`(?m)^## (\d.*)`).FindStringSubmatch(read(t, releaseDir(t), "CHANGELOG.md"))[1]
	uncovered, err := listedBreaks(t).WithoutStep(read(t, tree, "CHANGELOG.md"), version)
	testenv.Must(t, err)
	for _, entry := range uncovered {
		text := entry.Step
		if text == "" {
			text = "`" + entry.Key + "`"
		}
		t.Errorf("%s has no upgrade step: in CHANGELOG.md, add an item with %q below \"### Upgrade steps\" of a section after %s", entry.Key, text, version)
	}
}
