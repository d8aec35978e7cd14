package postgres

import "testing"

func TestDeprecatedNewChecksThePoolAsNewFromPoolDoes(t *testing.T) {
	t.Parallel()
	_, want := NewFromPool(nil, Options{})
	_, got := New(nil, Options{})
	if got == nil || want == nil || got.Error() != want.Error() {
		t.Errorf("New: %v, want the error of NewFromPool: %v", got, want)
	}
}
