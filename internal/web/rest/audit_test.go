package rest

import "testing"

func TestTheTrailKeepsTheReasonWithoutUserData(t *testing.T) {
	for reason, want := range map[string]string{
		`cron "61 * * * *": the minute cannot be "61": use 0 to 59`: "cron …: the minute cannot be …: use 0 to 59",
		`give either at or delay_ms`:                                "give either at or delay_ms",
		`meta.deadline is hunter2, which is no time`:                "meta is invalid",
		`body: invalid character 'h' after "a \"b\" and a cut text`: "body: invalid character … after …",
	} {
		if got := withoutUserData(reason); got != want {
			t.Errorf("%s becomes %q, want %q", reason, got, want)
		}
	}
}
