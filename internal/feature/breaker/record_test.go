package breaker

import (
	"testing"

	"github.com/goconsumer/consumer/internal/config"
)

func TestLateProbeChangesNothing(t *testing.T) {
	const opened, now instant = 1000, 9000
	settings := config.CircuitBreaker{Failures: 5, ProbeInterval: interval}
	for name, r := range map[string]record{
		"after an operator's pause": {State: Open, Cause: ByOperator, Since: opened, Expires: never},
		"in a later outage":         {State: Open, Cause: ByFailures, Since: opened + 1, Expires: never},
		"during the recovery":       recovering(ByFailures, opened, settings),
	} {
		failed := r.probeFailed("host", opened, failure{job: "job", text: "late"}, now, settings)
		succeeded := r.probeSucceeded("host", opened, now, settings)
		if !sameRecord(failed, r) || !sameRecord(succeeded, r) {
			t.Errorf("%s: a failure gives %+v and a success %+v, want %+v", name, failed, succeeded, r)
		}
	}
}
