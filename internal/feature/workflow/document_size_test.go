package workflow

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/host"
)

// stepsWithNeeds spreads n needs over two steps.
func stepsWithNeeds(n int) string {
	list := func(n int) string { return "[" + strings.Repeat(`"a", `, n-1) + `"a" ]` }
	return fmt.Sprintf(`{"a": {"needs": [ ]}, "b": {"needs": %s}, "c": {"Needs": %s}}`, list(n/2), list(n-n/2))
}

func stepsWithMeta(n int) string {
	return `{"a": {"meta": {` + strings.Repeat(`"k": [1, 2],`, n-1) + `"k": 1}}}`
}

func TestCountsAtTheirLimitsPass(t *testing.T) {
	for _, steps := range []string{stepsWithNeeds(MaxNeeds), stepsWithMeta(maxMetaMembers)} {
		if err := checkCounts([]byte(steps)); err != nil {
			t.Error(err)
		}
	}
}

func TestTooManyNeedsOrMetaAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	var submitter *Submitter // decoding a step would use it
	for want, steps := range map[string]string{
		`step "c": the steps have more than 1000000 needs`: stepsWithNeeds(MaxNeeds + 1),
		`step "a": meta has more than 100 members`:         stepsWithMeta(maxMetaMembers + 1),
	} {
		// The decoder would refuse the unknown member first.
		_, whole := submitter.Parse([]byte(` {"unknown": 1, "steps": ` + steps + `}`))
		_, added := submitter.ParseSteps([]byte(steps))
		for _, err := range []error{whole, added} {
			if !errors.Is(err, host.ErrInvalid) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	}
}

func FuzzCountItemsAgreesWithTheDecoder(f *testing.F) {
	for _, seed := range []string{`[]`, `[ ]`, `[1]`, `[ "],", [1, 2] , {"a": []} ]`, `"[1]"`, `{"a": 1}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.TrimSpace(text)
		if !json.Valid([]byte(text)) {
			return
		}
		var items []json.RawMessage
		_ = json.Unmarshal([]byte(text), &items) // another value has no items
		if got := countItems([]byte(text)); got != len(items) {
			t.Errorf("%s has %d items, not %d", text, len(items), got)
		}
	})
}
