package e2e

import (
	"testing"
)

func TestARunWhoseWorkerWasKilledWhileItWroteIsNotCounted(t *testing.T) {
	t.Parallel()
	whole := `{"id":"b","attempt":1,"result":"SUCCESS"}` + "\n"
	for _, line := range []string{whole, "{" + whole, `{"id":"a` + whole, `{"id":"a","attempt":1` + whole} {
		if r, err := parseRun([]byte(line)); err != nil || r.ID != "b" {
			t.Errorf("%q is read as %+v, %v", line, r, err)
		}
	}
	if r, err := parseRun([]byte(whole[:20] + "\n")); err == nil {
		t.Errorf("half a line is read as %+v", r)
	}
}
