package testserver

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Missing ends a test that cannot run without a broker that is not here: the test is
// skipped, or fails where CONSUMER_REQUIRE_BROKERS, a list of such words by comma or
// space, names the broker. The sentence says what is missing and how to get it.
func Missing(t testing.TB, word, sentence string) {
	t.Helper()
	if slices.Contains(list("CONSUMER_REQUIRE_BROKERS"), word) {
		t.Fatal(sentence)
	}
	t.Skip(sentence)
}

// TellVersion logs what a test runs on, as the server itself says. The report command
// counts tests by it.
func TellVersion(t testing.TB, name, version string) {
	t.Helper()
	t.Logf("server: %s %s", name, version)
}

// list is the words of an environment variable, which stand apart by comma or space.
func list(variable string) []string {
	return strings.FieldsFunc(os.Getenv(variable), func(r rune) bool { return r == ',' || r == ' ' })
}
