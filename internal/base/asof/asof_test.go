package asof

import (
	"testing"
	"time"
)

func TestOnlyACallerThatAsksLearnsTheTime(t *testing.T) {
	var got time.Time
	want := time.Unix(1, 0)
	Set(Into(t.Context(), &got), want)
	Set(t.Context(), time.Now())
	if !got.Equal(want) {
		t.Errorf("got %s", got)
	}
}
