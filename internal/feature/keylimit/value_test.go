package keylimit

import (
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
)

func TestARateReplacesThatOfTheProcessAndBoundsItsBurst(t *testing.T) {
	standard := config.RateLimit{Limit: 100, Per: time.Second, Burst: 50, By: "type"}
	for value, want := range map[Value]config.RateLimit{
		{Concurrency: 3}:              standard,
		{Rate: 5, Per: time.Hour}:     {Limit: 5, Per: time.Hour, Burst: 5, By: "type"},
		{Rate: 500, Per: time.Second}: {Limit: 500, Per: time.Second, Burst: 50, By: "type"},
	} {
		if got := value.ApplyToRate(standard); got != want {
			t.Errorf("%+v gives %+v, want %+v", value, got, want)
		}
	}
}

func TestChangedNamesEachKeyThatDiffers(t *testing.T) {
	before := Values{"same": {Rate: 1}, "edited": {Rate: 1}, "reset": {Rate: 1}}
	after := Values{"same": {Rate: 1}, "edited": {Rate: 2}, "added": {Rate: 1}}
	got := before.Changed(after)
	slices.Sort(got)
	if want := []string{"added", "edited", "reset"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
