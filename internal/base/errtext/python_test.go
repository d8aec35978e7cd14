package errtext

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"unicode/utf8"
)

func realTracebacks(t testing.TB) (byCause map[string][]string) {
	t.Helper()
	data, err := os.ReadFile("testdata/python_errors.json")
	if err == nil {
		err = json.Unmarshal(data, &byCause)
	}
	if err != nil {
		t.Fatal(err)
	}
	return byCause
}

func TestRealTracebacksAreGroupedByTheirMessage(t *testing.T) {
	tracebacks := realTracebacks(t)
	for name, want := range map[string]string{
		"postgres column": `sqlalchemy.exc.ProgrammingError: (psycopg2.errors.UndefinedColumn) column "total" does not exist`,
		"postgres table":  `sqlalchemy.exc.ProgrammingError: (psycopg2.errors.UndefinedTable) relation "orders" does not exist`,
		"postgres null": `sqlalchemy.exc.IntegrityError: (psycopg2.errors.NotNullViolation) null value in column "email" ` +
			`of relation "users" violates not-null constraint`,
		"sqlite column": "sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) no such column: total",
		"sqlite table":  "sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) no such table: orders",
		"key":           "KeyError: 'sku'",
		"bare":          "ValueError: row <*> is empty",
		"wrapped":       "RuntimeError: the import failed",
	} {
		if len(tracebacks[name]) == 0 {
			t.Errorf("there is no traceback for %s", name)
		}
		for _, whole := range tracebacks[name] {
			letter := Cut(whole, 4<<10)
			record := Cut(letter, 2<<10)
			for _, text := range []string{whole, letter, record} {
				start, _, _ := strings.Cut(want, Placeholder)
				if got := Cause(text); got != want || !strings.HasPrefix(Summary(text, 300), start) {
					t.Errorf("%s in %d bytes has the cause\n%s\nand the summary\n%s", name, len(text), got, Summary(text, 300))
				}
			}
		}
	}
}

func FuzzCutOfATracebackIsBounded(f *testing.F) {
	for _, texts := range realTracebacks(f) {
		for _, text := range texts {
			f.Add(text, uint16(0))
		}
	}
	f.Fuzz(func(t *testing.T, text string, extra uint16) {
		limit := minTracebackBytes + int(extra)
		if got := Cut(text, limit); len(got) > limit || !utf8.ValidString(got) || Cut(got, limit) != got {
			t.Errorf("Cut(%q, %d) = %q", text, limit, got)
		}
	})
}
