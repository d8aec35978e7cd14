package redis

import "testing"

func TestDeprecatedNewChecksTheURLAsOpenDoes(t *testing.T) {
	t.Parallel()
	_, want := Open("no URL", Options{})
	_, got := New("no URL", Options{})
	if got == nil || want == nil || got.Error() != want.Error() {
		t.Errorf("New: %v, want the error of Open: %v", got, want)
	}
}
