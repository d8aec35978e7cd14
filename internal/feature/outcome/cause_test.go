package outcome

import "testing"

func TestCauseHasNoTextOfThePayload(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ err, payload, want string }{
		{"KeyError: 'hunter_password'", `{"k":"hunter_password"}`, "KeyError: <*>"},
		{"KeyError: 'amount'", `{"amount" : null}`, "KeyError: 'amount'"},
		{"customer Alice Wonder token sk_live_abcdefXYZ", `{"n":["Alice","Alice Wonder"],"t":{"a":"sk_live_abcdefXYZ"}}`, "customer <*> token <*>"},
		{"no such city Paris", `{"city":"Paris","rest":"cut sho`, "no such city <*>"},
		{"connection to port is not open", `["connect","not"]`, "connection to port is not open"},
		{"user MARTIN rejected: hunterhorse, key sk_live_abcd", `["Chloé Martin","Bearer hunterhorse","sk_live_abcdefgh"]`, "user <*> rejected: <*>, key <*>"},
		{"no account for Zebediah", `{"raw":"{\"name\":\"Zebediah\"}"}`, "no account for <*>"},
		{"HTTP 503", "", "HTTP 503"},
	} {
		if got := causeOf(c.err, []byte(c.payload)); got != c.want {
			t.Errorf("%s with %s gives %s, want %s", c.err, c.payload, got, c.want)
		}
	}
}
