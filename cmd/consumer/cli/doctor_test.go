package cli_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/transport"
)

// retryFindings returns what doctor says about the retries of a process with the given keys.
func retryFindings(t *testing.T, defaults, keys string) (found []transport.Finding) {
	t.Helper()
	const file = "transports: {dev: {url: 'embedded://redis'}}\ndefaults: {%s}\nprocesses: {play: {transport: dev, queue: play, %s}}"
	got := execute(t, fmt.Sprintf(file, defaults, keys), "doctor", "-o", "json")
	var all []transport.Finding
	if err := json.Unmarshal([]byte(got.stdout), &all); err != nil {
		t.Fatalf("%v: %s", err, got.stderr)
	}
	for _, finding := range all {
		if finding.Check == "retries" {
			found = append(found, finding)
		}
	}
	return found
}

func TestDoctorWarnsWhenRetriesEndWithinMinutes(t *testing.T) {
	t.Parallel()
	const long = "retry: {max_attempts: 25, max_delay: 6h}"
	for keys, want := range map[string]string{
		"":                                     "retries end within 18s, after 5 attempts",
		"retry: {max_attempts: 12}":            "retries end within 22m13.2s",
		"circuit_breaker: {by: meta.tenantId}": "the circuit breaker does not prevent that",
		long + ", retry_types: {'mail.*': {max_attempts: 3}}": `under retry_types: "mail.*": {max_attempts: 25`,

		long:                       "",
		"retry: {max_attempts: 1}": "",
		long + ", retry_types: {charge: {max_attempts: 1}}":     "",
		"retry_types: {'*': {max_attempts: 25, max_delay: 6h}}": "",
	} {
		found := retryFindings(t, "", keys)
		if want == "" && len(found) == 0 {
			continue
		}
		if want == "" || len(found) != 1 || found[0].Severity != transport.SeverityWarning || !strings.Contains(fmt.Sprint(found[0]), want) {
			t.Errorf("%s: want %q, got %v", keys, want, found)
		}
	}
}

func TestDoctorsLinesForShortRetriesEndItsWarning(t *testing.T) {
	t.Parallel()
	for _, defaults := range []string{"", "retry: {type: fixed}", "retry: {multiplier: 1, base_delay: 0s}"} {
		_, lines, _ := strings.Cut(retryFindings(t, defaults, "")[0].Fix, "processes.play: ")
		if found := retryFindings(t, defaults, lines); len(found) > 0 {
			t.Errorf("with %q and %q: %v", defaults, lines, found)
		}
	}
}
