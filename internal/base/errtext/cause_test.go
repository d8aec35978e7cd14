package errtext

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

var causes = map[string]string{
	"": "",
	"HTTP 502: <title>Bad Gateway</title> <p>no file </tmp/a></p>": "HTTP 502: <title>Bad Gateway</title> <p>no file <<*>></p>",
	// Go
	"dial tcp 10.0.3.7:5432: connect: connection refused":                                            "dial tcp <*>: connect: connection refused",
	"dial tcp [::1]:5432: connect: connection refused":                                               "dial tcp <*>: connect: connection refused",
	"read tcp 10.0.0.1:4312->10.0.0.2:443: i/o timeout":                                              "read tcp <*>: i/o timeout",
	`Post "https://api.example.com/v1/orders/17?a=b": context deadline exceeded`:                     "Post <*>: context deadline exceeded",
	"order 0b9f6c1e-8f2a-4c53-9d1e-3a7b5c9e1f20 timed out after 1m2.5s":                              "order <*> timed out after <*>",
	`ERROR: duplicate key value violates unique constraint "users_email_key" (SQLSTATE 23505)`:       `ERROR: duplicate key value violates unique constraint "users_email_key" (SQLSTATE 23505)`,
	"Key (name)=(some one) already exists.":                                                          "Key (name)<*> already exists.",
	"Error 1213 (40001): Deadlock found":                                                             "Error 1213 (<*>): Deadlock found",
	`strconv.Atoi: parsing "ten": invalid syntax`:                                                    "strconv.Atoi: parsing <*>: invalid syntax",
	"json: cannot unmarshal string into Go struct field Order.id of type int64":                      "json: cannot unmarshal string into Go struct field Order.id of type int64",
	"open /tmp/upload/report.pdf: no such file or directory":                                         "open <*>: no such file or directory",
	"panic: index out of range [5] with length 3\n\ngoroutine 7 [running]:\nmain.f(0xc000012345)":    "panic: index out of range [<*>] with length <*>",
	"x509: certificate has expired: current time 2026-07-12T15:30:00Z is after Sun, 12 Jul 2026":     "x509: certificate has expired: current time <*> is after <*>",
	"can't find users [3, 5, 8] or 'O'Neil' at a@example.com":                                        "can't find users [<*>] or <*> at <*>",
	"no such customer: cus_NffrFeUfNVHibq; postal code 1010":                                         "no such customer: <*>; postal code <*>",
	`HTTP 429: {"error":"limit of 100 reached","request_id":"req_8Hq2","user":"x"}`:                  `HTTP 429: {"error":"limit of <*> reached","request_id":<*>,"user":<*>}`,
	`HTTP 422: {"detail": "no plan \"basic\"", "name": "Ann Sm…`:                                     `HTTP 422: {"detail": "no plan <*>", "name": <*>`,
	`HTTP 500: {"message":"order 7 is…`:                                                              `HTTP 500: {"message":"order <*> is…"`,
	`no book with the title "Dune"`:                                                                  "no book with the title <*>",
	"order 503 failed: exit status 2":                                                                "order <*> failed: exit status 2",
	"550 5.1.1 <a@example.com>: no such user":                                                        "550 <*> <<*>>: no such user",
	"订单 12345 不存在，请重试":                                                                               "订单 <*> 不存在，请重试",
	"订单12345不存在":                                                                                     "订单<*>不存在",
	"SQLSTATE[23000]: Integrity constraint violation: 1062 Duplicate entry 'x' for key 'u.email'":    "SQLSTATE[23000]: Integrity constraint violation: <*> Duplicate entry <*> for key 'u.email'",
	"Undefined array key \"sku\" in /app/Job.php:31\nStack trace:\n#0 /app/a.php(3): f()\n#1 {main}": `Undefined array key "sku" in <*>`,
	"Server error: `POST https://example.com/a` resulted in a `502 Bad Gateway` response":            "Server error: `POST <*>` resulted in a `502 Bad Gateway` response",
	"cURL error 28: Operation timed out after 30001 milliseconds":                                    "cURL error 28: Operation timed out after <*> milliseconds",
	// Python
	"NameError: name 'chrage' is not defined":                                                      "NameError: name 'chrage' is not defined",
	"Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    f()\nKeyError: 'id'\n": "KeyError: 'id'",
	"AttributeError: 'NoneType' object has no attribute 'total'":                                   "AttributeError: 'NoneType' object has no attribute 'total'",
	"requests.exceptions.HTTPError: 503 Server Error: for url: https://example.com/a?b=c,d":        "requests.exceptions.HTTPError: 503 Server Error: for url: <*>",
	"psycopg2.errors.QueryCanceled: <Conn object at 0x7f3a2c> sent b'abc' [Errno 111]":             "psycopg2.errors.QueryCanceled: <Conn object at <*>> sent b<*> [Errno 111]",
	// Node
	"TypeError: Cannot read properties of undefined (reading 'id')\n    at run (/app/a.js:1:2)": "TypeError: Cannot read properties of undefined (reading 'id')",
	"AxiosError: Request failed with status code 404":                                           "AxiosError: Request failed with status code 404",
	"Error: connect ECONNREFUSED 127.0.0.1:6379":                                                "Error: connect ECONNREFUSED <*>",
}

func TestCauseReplacesValuesAndKeepsCodes(t *testing.T) {
	for text, want := range causes {
		if got := Cause(text); got != want {
			t.Errorf("Cause(%q)\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestCauseOfADatabaseErrorIsItsMessage(t *testing.T) {
	for text, want := range map[string]string{
		"(pymysql.err.IntegrityError) (1048, \"Column 'email' cannot be null\")\n[SQL: INSERT]":   "(pymysql.err.IntegrityError) error 1048: Column 'email' cannot be null",
		"SQLSTATE[HY000]: no such table: a (Connection: sqlite, SQL: insert into a values (Ann))": "SQLSTATE[HY000]: no such table: a",
	} {
		if got := Cause(text); got != want {
			t.Errorf("Cause(%q)\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestCauseIDDependsOnTypeAndCause(t *testing.T) {
	id := CauseID("mail", "user 1: HTTP 503")
	if id != CauseID("mail", "user 22: HTTP 503") || id == CauseID("sms", "user 1: HTTP 503") || id == CauseID("mail", "user 1: HTTP 404") {
		t.Error("the id must differ by type and status, and not by user")
	}
	if !IsCauseID(id) || IsCauseID(id[1:]) || IsCauseID("connection r") {
		t.Errorf("IsCauseID accepts the wrong texts; the id is %q", id)
	}
}

func TestCauseIgnoresEveryNumber(t *testing.T) {
	const format = "load order %d (%x) from db-%d: expected %d bytes, got %d"
	want := Cause(fmt.Sprintf(format, 1, 1, 1, 1, 1))
	for n := range 2000 {
		if got := Cause(fmt.Sprintf(format, n, n<<4, n, n, -n)); got != want {
			t.Fatalf("%d: got %q, want %q", n, got, want)
		}
	}
}

func FuzzCauseIsOneBoundedLine(f *testing.F) {
	for text := range causes {
		f.Add(text)
	}
	for _, part := range []string{` "`, " 'a", "error '", "=(", "[", ".", "\xff", "a:", "…", "\\"} {
		f.Add(strings.Repeat(part, 5000))
		f.Add(strings.Repeat(part, 250) + Ellipsis)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := Cause(text)
		if !utf8.ValidString(got) || utf8.RuneCountInString(got) > maxCauseRunes || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("Cause(%q) = %q", text, got)
		}
	})
}
