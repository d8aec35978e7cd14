package jobmatch

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func parseOne(t *testing.T, text string) Condition {
	t.Helper()
	conditions, err := ParseWhere(text)
	if err != nil || len(conditions) != 1 {
		t.Fatalf("ParseWhere(%q) = %v, %v", text, conditions, err)
	}
	return conditions[0]
}

func TestConditionComparesValues(t *testing.T) {
	for written, values := range map[string]struct{ equal, different []string }{
		`4711`:                 {[]string{`4711`, `"4711"`, `4711.0`, `4.711E+3`, `"\u0034711"`}, []string{`47110`, `471`, `-4711`, `"4711.0"`, `[4711]`, `{"a":4711}`, `null`}},
		`"4711"`:               {[]string{`"4711"`}, []string{`4711`}},
		`acme`:                 {[]string{`"acme"`}, []string{`"acme-eu"`, `"Acme"`, `1`, `true`}},
		`Zoë a/b`:              {[]string{`"Zoë a/b"`, `"Zo\u00eb a\/b"`}, []string{`"Zoë"`}},
		`9007199254740993`:     {[]string{`9007199254740993`}, []string{`9007199254740992`}},
		`18446744073709551617`: {[]string{`18446744073709551617`}, []string{`18446744073709551616`}},
		`007`:                  {[]string{`"007"`}, []string{`7`, `0`}},
		`12ab`:                 {[]string{`"12ab"`}, []string{`12`}},
		`1.10`:                 {[]string{`1.1`, `"1.10"`}, []string{`"1.1"`}},
		`0`:                    {[]string{`0`, `-0.0`, `0e5`}, []string{`false`, `""`}},
		`1e99999999999`:        {[]string{`1e99999999999`}, []string{`1e99999999998`}},
		`true`:                 {[]string{`true`, `"true"`}, []string{`1`}},
		`null`:                 {[]string{`null`}, []string{`""`}},
		`""`:                   {[]string{`""`}, []string{`null`}},
		`[1]`:                  {[]string{`"[1]"`}, []string{`[1]`}},
		`YQ==`:                 {[]string{`"YQ=="`}, nil},
	} {
		c := parseOne(t, "payload.v="+written)
		for _, value := range values.equal {
			payload := []byte(` { "v" : ` + value + ` } `)
			key, ok := c.KeyIn(payload, nil)
			if !c.Holds(payload, nil) || !ok || key != c.Key() {
				t.Errorf("%s misses %s; the keys are %q and %q", written, value, c.Key(), key)
			}
		}
		for _, value := range values.different {
			if c.Holds([]byte(`{"v":`+value+`}`), nil) {
				t.Errorf("%s matches %s", written, value)
			}
		}
		if _, ok := c.KeyIn([]byte(`{}`), nil); ok || c.Holds([]byte(`{}`), nil) {
			t.Errorf("%s matches a job without the field", written)
		}
	}
}

func TestFieldFollowsItsPath(t *testing.T) {
	payload, meta := []byte(`{"items":[{"sku":"a"},{"sku":"b"}],"a.b":1,"gr\u00f6\u00dfe":2,"first name":3,"n":4}`), []byte(`{"n":5}`)
	for text, want := range map[string]bool{
		"payload.items.1.sku=b": true, `payload.a\.b=1`: true, "payload.größe=2": true, " payload.first name = 3 ": true, "meta.n=5": true,
		"payload.items.0.sku=b": false, "payload.a.b=1": false, "meta.n=4": false, "payload.n=5": false,
	} {
		if got := parseOne(t, text).Holds(payload, meta); got != want {
			t.Errorf("%s = %v", text, got)
		}
	}
}

func TestNumbersAreEqualIfTheirFractionsAre(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(parts ...string) string { return parts[random.IntN(len(parts))] }
	number := func() (string, *big.Rat) {
		text := pick("", "-") + pick("0", "1", "10", "12", "120") + pick("", ".0", ".01", ".1", ".20") + pick("", "e0", "e1", "E+2", "e-1", "e-02")
		exact, _ := new(big.Rat).SetString(text)
		return text, exact
	}
	for range 20_000 {
		a, x := number()
		b, y := number()
		if (canonicalNumber(a) == canonicalNumber(b)) != (x.Cmp(y) == 0) {
			t.Fatalf("%s is %s, and %s is %s", a, canonicalNumber(a), b, canonicalNumber(b))
		}
	}
	if got := keyOf("-47.110"); got != "-4711e-2" {
		t.Errorf("the stored form of a key has changed to %s", got)
	}
}

var refusedConditions = map[string]string{
	"":                                   "not a condition",
	"payload.id":                         "not a condition",
	"orderId=1":                          "not a field",
	"payload=1":                          "not a field",
	"payload..a=1":                       "empty name",
	"payload.a=":                         "is empty",
	"payload.a= meta.b=1":                "runs into",
	"payload.a!=1":                       "another operator",
	"payload.a>=1":                       "another operator",
	"payload.a==1":                       "another operator",
	`payload.a="b`:                       "not a JSON string",
	`payload.a="b"c`:                     "not a condition",
	"payload.a='b'":                      "single quotes",
	"payload.a=1,meta.b=2":               "runs into",
	"payload.a=1, meta.b=2":              "runs into",
	"payload.a=1 and meta.b=2":           "not a field",
	"payload.a=1 metta.b=2":              "not a field",
	strings.Repeat("meta.a=1 ", 17):      "more than 16",
	"meta.a=" + fmt.Sprintf("%5000d", 1): "more than 4096 bytes",
}

func TestMistakesAreRefusedWithTheirCause(t *testing.T) {
	for text, want := range refusedConditions {
		if _, err := JoinWhere([]string{"meta.ok=1", text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
	}
}

func TestJoinKeepsValuesApart(t *testing.T) {
	for want, texts := range map[string][]string{
		"": nil,
		`payload.name="Ann Lee" meta.a=1 meta.b="2" meta.c="x,"`: {"payload.name=Ann Lee", `meta.a=1  meta.b="2"`, "meta.c=x,"},
	} {
		if got, err := JoinWhere(texts); got != want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func FuzzJoinedConditionsKeepTheirMeaning(f *testing.F) {
	for text := range refusedConditions {
		f.Add(text)
	}
	for _, text := range []string{"payload.a=b c", `meta.a="\"" meta.b==`, "meta.a= =", "meta.a=x\u00a0y", `payload.a\.b=1e3 meta.c=d,`} {
		f.Add(text)
	}
	meaning := func(conditions []Condition) (all []any) {
		for _, c := range conditions {
			all = append(all, c.Field, strings.ToValidUTF8(c.value, ""), c.number)
		}
		return all
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		joined, err := JoinWhere([]string{text, text})
		if err != nil {
			return
		}
		once, _ := ParseWhere(text)
		twice, _ := ParseWhere(joined)
		if !reflect.DeepEqual(meaning(twice), meaning(append(once, once...))) {
			t.Errorf("%q became %q", text, joined)
		}
	})
}
