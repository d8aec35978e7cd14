package breaks

import (
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

func TestParseRefusesAnIncompleteEntry(t *testing.T) {
	for _, line := range []string{"consumer.Defer", "name", "names consumer.Defer", "config README.md:7"} {
		if list, err := Parse(line); err == nil {
			t.Errorf("%q gives %v", line, list)
		}
	}
}

func TestCompareFindsUnlistedAndStaleKeysOfOneKind(t *testing.T) {
	list, err := Parse("# comment\n\nname a.Listed\nname a.Stale\nconfig a.Unlisted the step\n")
	testenv.Must(t, err)
	unlisted, stale := list.Compare(Name, []string{"a.Listed", "a.Unlisted"})
	if !slices.Equal(unlisted, []string{"a.Unlisted"}) || !slices.Equal(stale, []string{"a.Stale"}) {
		t.Errorf("unlisted %v, stale %v", unlisted, stale)
	}
}

const changelog = `# Changelog

## Unreleased

### Upgrade steps

- Replace 'redis.New' and 'Client.Stop(ctx)'.
- Rename the key
  log_success.

### Removed

- 'consumer.OnlyRemoved'

## 1.1.0

### Upgrade steps

- Replace 'consumer.DeferAfter'.

## 1.0.0

### Upgrade steps

- Replace 'consumer.Old'.
`

func TestAStepMustBeAnItemOfALaterSection(t *testing.T) {
	list, err := Parse(`
name transport/redis.New
name consumer.Client.Stop
name consumer.DeferAfter
config README.md:7 the key log_success
name consumer.Defer
name consumer.OnlyRemoved
name consumer.Old
name transport/amqp.New
config README.md:9 another key`)
	testenv.Must(t, err)
	uncovered, err := list.WithoutStep(strings.ReplaceAll(changelog, "'", "`"), "1.0.0")
	testenv.Must(t, err)
	if !slices.Equal(uncovered, list[4:]) {
		t.Errorf("got %v, want %v", uncovered, list[4:])
	}
	if _, err := list.WithoutStep(changelog, "0.9.0"); err == nil {
		t.Error("a changelog without the release is accepted")
	}
}
