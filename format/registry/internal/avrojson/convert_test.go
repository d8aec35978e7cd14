package avrojson

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"github.com/goconsumer/consumer/format/internal/decimal"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

func sized(data string) string { return long(int64(len(data))) + data }

func logical(base, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name)
}

func mustCompile(t testing.TB, text string) *Schema {
	t.Helper()
	s, err := Compile(text, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

const (
	linkedList      = `{"type":"record","name":"a.Node","fields":[{"name":"next","type":["null","Node"]}]}`
	nulls           = `{"type":"array","items":"null"}`
	colors          = `{"type":"enum","name":"Color","symbols":["RED","BLUE"]}`
	variableDecimal = `{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
		"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
)

var conversions = []struct{ schema, data, want string }{
	{`"null"`, "", "null"},
	{`"long"`, long(math.MinInt64), "-9223372036854775808"},
	{`"float"`, "\xcd\xcc\xcc\x3d", "0.1"},
	{`"double"`, "\x00\x00\x00\x00\x00\x00\xf0\xff", `"-Infinity"`},
	{`"string"`, sized("é\"\xff"), "\"é\\\"\uFFFD\""},
	{colors, long(1), `"BLUE"`},
	{linkedList, long(1) + long(0), `{"next":{"next":null}}`},
	{nulls, long(1) + long(-2) + long(0) + long(0), "[null,null,null]"},
	{`{"type":"map","values":"int"}`, long(2) + sized("z") + long(1) + sized("a") + long(2) + long(0), `{"z":1,"a":2}`},
	{`{"type":"record","name":"Empty","fields":[]}`, "", "{}"},
	{`{"type":"error","name":"my-error","fields":[{"name":"z","type":"int","default":null},{"name":"a b","type":"int"}]}`, "\x02\x04", `{"z":1,"a b":2}`},
	{
		`{"type":"record","name":"a.R","fields":[{"name":"x","type":{"type":"fixed","name":"F","namespace":"","size":1}},
			{"name":"y","type":{"type":"fixed","name":"F","size":2}},{"name":"z","type":"F"}]}`,
		"abcde", `{"x":"YQ==","y":"YmM=","z":"ZGU="}`,
	},

	{`{"type":"bytes","logicalType":"decimal","precision":64,"scale":2,"connect.version":1}`, sized("\x07\xcf"), `"19.99"`},
	{`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4}`, "\xff\xff", `"-1"`},
	{logical("bytes", "decimal"), sized("\x07\xcf"), `"1999"`},
	{`{"type":"bytes","logicalType":"decimal","precision":2,"scale":-2}`, sized("\x07"), `"700"`},
	{`{"type":"bytes","logicalType":"decimal","precision":2,"scale":5}`, sized("\x07"), `"0.00007"`},
	{logical("bytes", "big-decimal"), sized(sized("\x07\xcf") + long(3)), `"1.999"`},
	{variableDecimal, long(2) + sized("\x07\xcf"), `"19.99"`},
	{strings.Replace(variableDecimal, `"int"`, `"string"`, 1), sized("") + sized(""), `{"scale":"","value":""}`},
	{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
	{`{"type":"fixed","name":"F","size":1,"logicalType":"uuid"}`, "a", `"YQ=="`},
	{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\xb9\x0b\x00\x00", `"P1M2DT3.001S"`},

	{logical("int", "date"), long(-1), `"1969-12-31"`},
	{logical("int", "date"), long(math.MinInt32), "-2147483648"},
	{logical("int", "time-millis"), long(3723004), `"01:02:03.004"`},
	{logical("int", "time-millis"), long(86400000), "86400000"},
	{logical("long", "time-micros"), long(1), `"00:00:00.000001"`},
	{logical("long", "time-micros"), long(-1), "-1"},
	{logical("long", "timestamp-millis"), long(-1), `"1969-12-31T23:59:59.999Z"`},
	{logical("long", "timestamp-millis"), long(253402300799999), `"9999-12-31T23:59:59.999Z"`},
	{logical("long", "timestamp-millis"), long(math.MaxInt64), "9223372036854775807"},
	{logical("long", "timestamp-micros"), long(1767323045000000), `"2026-01-02T03:04:05.000000Z"`},
	{logical("long", "timestamp-nanos"), long(1), `"1970-01-01T00:00:00.000000001Z"`},
	{logical("long", "local-timestamp-millis"), long(1), `"1970-01-01T00:00:00.001"`},
	{logical("long", "local-timestamp-micros"), long(1), `"1970-01-01T00:00:00.000001"`},
	{logical("long", "local-timestamp-nanos"), long(1), `"1970-01-01T00:00:00.000000001"`},
	{logical("string", "date"), sized("today"), `"today"`},
	{logical("long", "unheard-of"), long(1), "1"},
}

func TestJSONFormOfEachType(t *testing.T) {
	t.Parallel()
	for _, c := range conversions {
		s, err := Compile(c.schema, nil)
		if err != nil {
			t.Errorf("%s: %v", c.schema, err)
			continue
		}
		converted, err := s.Convert([]byte(c.data))
		got := converted.JSON
		if err != nil || string(got) != c.want {
			t.Errorf("%s: got %s, %v, want %s", c.schema, got, err, c.want)
		}
	}
}

func TestBadDataIsRefused(t *testing.T) {
	t.Parallel()
	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := range 60 {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, doubling, i)
	}
	for i, c := range []struct {
		schema, data string
		want         error
	}{
		{`"int"`, long(1 << 31), errInteger},
		{`"long"`, strings.Repeat("\xff", 11), errInteger},
		{`"boolean"`, "\x02", errBoolean},
		{`"string"`, long(-1), errLength},
		{`"string"`, long(math.MaxInt64), errTruncated},
		{colors, long(2), errIndex},
		{`["null","int"]`, long(-1), errIndex},
		{`{"type":"array","items":"int"}`, long(math.MaxInt64), errTruncated},
		{logical("bytes", "big-decimal"), sized(sized("\x01")), errTruncated},
		{nulls, long(math.MaxInt64), plain.ErrTooLarge},
		{nulls, long(math.MinInt64) + long(0), plain.ErrTooLarge},
		{doubling, "", plain.ErrTooLarge},
		{`{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}`, "", plain.ErrTooDeep},
		{linkedList, strings.Repeat(long(1), bounds.MaxNesting) + long(0), plain.ErrTooDeep},
		{linkedList, strings.Repeat(long(1), bounds.MaxNesting-1) + long(0), nil},
		{variableDecimal, long(math.MaxInt32) + sized("\x01"), decimal.ErrTooLong},
	} {
		_, err := mustCompile(t, c.schema).Convert([]byte(c.data))
		if !errors.Is(err, c.want) {
			t.Errorf("case %d: got %v, want %v", i, err, c.want)
		}
	}
}

// generator makes random schemas. Each comes with a function that makes a random value of it.
type generator struct {
	*rand.Rand
	names int
}

func (g *generator) schema(depth int) (text string, value func() any) {
	kinds := 9
	if depth > 3 {
		kinds = 6
	}
	switch g.IntN(kinds) {
	case 0:
		return `"boolean"`, func() any { return g.IntN(2) == 0 }
	case 1:
		return `"int"`, func() any { return int32(g.Uint32()) >> g.IntN(32) }
	case 2:
		return `"long"`, func() any { return int64(g.Uint64()) >> g.IntN(64) }
	case 3:
		return `"double"`, func() any { return g.NormFloat64() * 1000 }
	case 4:
		return `"string"`, func() any { return g.text() }
	case 5:
		return `"bytes"`, func() any { return []byte(g.text()) }
	case 6:
		items, item := g.nullable(depth + 1)
		return `{"type":"array","items":` + items + "}", func() any { return []any{item(), item(), item()}[:g.IntN(4)] }
	case 7:
		values, item := g.nullable(depth + 1)
		return `{"type":"map","values":` + values + "}", func() any { return map[string]any{g.text(): item(), g.text(): item()} }
	}
	first, a := g.nullable(depth + 1)
	second, b := g.schema(depth + 1)
	g.names++
	text = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`, g.names, first, second)
	return text, func() any { return map[string]any{"a": a(), "b": b()} }
}

func (g *generator) nullable(depth int) (text string, value func() any) {
	text, present := g.schema(depth)
	return `[` + text + `,"null"]`, func() any { return []any{present(), present(), nil}[g.IntN(3)] }
}

func (g *generator) text() string {
	return string([]rune{g.Int32N(0x80), g.Int32N(0xd000), 0x1f600}[:g.IntN(4)])
}

func parseJSON(t *testing.T, text []byte) (tree any) {
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.UseNumber()
	if err := decoder.Decode(&tree); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return tree
}

func TestRandomValuesOfAnotherEncoderKeepTheirValue(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		text, newValue := (&generator{Rand: rand.New(rand.NewPCG(seed, 0))}).schema(0)
		value := newValue()
		data, err := avro.MustParse(text).Encode(value)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		s := mustCompile(t, text)
		if s.IsBytes() { // That encoder writes a length, which Confluent's do not.
			continue
		}
		converted, err := s.Convert(data)
		got := converted.JSON
		want, _ := json.Marshal(value)
		if err != nil || !reflect.DeepEqual(parseJSON(t, got), parseJSON(t, want)) {
			t.Fatalf("seed %d: got %s, %v, want %s", seed, got, err, want)
		}
		for size := range len(data) {
			_, err = s.Convert(data[:size])
			if !errors.Is(err, errTruncated) {
				t.Fatalf("seed %d, cut to %d bytes: got %v", seed, size, err)
			}
		}
		_, err = s.Convert(append(data, 0))
		if !errors.Is(err, errTrailing) {
			t.Fatalf("seed %d, with another byte: got %v", seed, err)
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, c := range conversions {
		f.Add(c.schema, []byte(c.data))
	}
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		s, err := Compile(text, nil)
		if err != nil {
			return
		}
		converted, err := s.Convert(data)
		got := converted.JSON
		if err == nil && (!rawjson.Valid(got) || len(got) > plain.Limit(len(data)) || rawjson.DeeperThan(got, bounds.MaxNesting)) {
			t.Fatalf("got %.200s", got)
		}
	})
}
