package protofile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/goconsumer/consumer/format/internal/decimal"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

const everything = `syntax = "proto3";
	package shop;
	import "confluent/meta.proto";
	import "confluent/type/decimal.proto";
	import "google/protobuf/any.proto";
	import "google/protobuf/duration.proto";
	import "google/protobuf/struct.proto";
	import "google/protobuf/timestamp.proto";
	import "google/protobuf/wrappers.proto";
	import "google/type/date.proto";
	option (unknown.file_option) = true;
	message All {
		map<int32, string> labels = 9;
		message Line { string sku = 1 [(confluent.field_meta) = {doc: "x"}, json_name = "SKU", deprecated = true]; }
		enum Status { OPEN = 0; PAID = 1; }
		int64 order_id = 1;
		uint64 big = 2;
		float ratio = 3;
		double total = 4;
		bool paid = 5;
		bytes raw = 6;
		Status status = 7;
		repeated sint32 counts = 8;
		Line Line_ = 10;
		optional int32 maybe = 11;
		oneof payment { string iban = 12; fixed32 card = 13; }
		All next = 14;
		google.protobuf.Timestamp at = 15;
		google.protobuf.Duration ttl = 16;
		google.protobuf.Int64Value wrapped = 17;
		google.protobuf.Value free = 18;
		google.protobuf.Any any = 19;
		confluent.type.Decimal price = 20;
		google.type.Date day = 21;
		repeated All children = 22;
	}
	message Other {}`

func mustCompile(t testing.TB, text string) *File {
	t.Helper()
	f, err := Compile(t.Context(), text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// encode encodes the file's first message from Protobuf's text format.
func encode(t testing.TB, f *File, text string) []byte {
	t.Helper()
	m := dynamicpb.NewMessage(f.root.Messages().Get(0))
	if err := (prototext.UnmarshalOptions{Resolver: dynamicpb.NewTypes(f.files)}).Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func convertFirst(f *File, data []byte) (string, error) {
	text, err := f.Convert(f.root.Messages().Get(0), data)
	return string(text), err
}

func TestAllFieldsArePresentInSchemaOrder(t *testing.T) {
	t.Parallel()
	for schema, want := range map[string]string{
		everything: `{"labels":{},"order_id":0,"big":0,"ratio":0,"total":0,"paid":false,"raw":"","status":"OPEN","counts":[],"Line_":null,` +
			`"maybe":null,"iban":null,"card":null,"next":null,"at":null,"ttl":null,"wrapped":null,"free":null,"any":null,"price":null,"day":null,"children":[]}`,
		`syntax = "proto2"; message M { required int32 a = 1; optional int32 b = 2 [default = 5]; oneof o { int32 c = 3 [default = 6]; } }`: `{"a":null,"b":5,"c":null}`,
		`edition = "2023"; message M { int32 a = 1; int32 b = 2 [features.field_presence = IMPLICIT]; }`:                                    `{"a":null,"b":0}`,
	} {
		got, err := convertFirst(mustCompile(t, schema), []byte("\xf8\x07\x01")) // only an unknown field
		if err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

// conversions holds one field in Protobuf's text format, and its JSON.
var conversions = map[string]string{
	`order_id: -9007199254740993`: `-9007199254740993`,
	`big: 18446744073709551615`:   `18446744073709551615`,
	`ratio: 0.1`:                  `0.1`,
	`total: nan`:                  `"NaN"`,
	`paid: true`:                  `true`,
	`raw: "\x00\xff"`:             `"AP8="`,
	`status: PAID`:                `"PAID"`,
	`status: 9`:                   `9`,
	`counts: [1, -2]`:             `[1,-2]`,
	`labels: [{key: 2 value: "b"}, {key: 1}]`: `{"1":"","2":"b"}`,
	`Line_: {sku: "é\n"}`:                     `{"sku":"é\n"}`,
	`maybe: 0`:                                `0`,
	`card: 7`:                                 `7`,
	`at: {seconds: 1767323045 nanos: 678000000}`: `"2026-01-02T03:04:05.678Z"`,
	`at: {seconds: 9223372036854775807}`:         `{"seconds":9223372036854775807,"nanos":0}`,
	`ttl: {seconds: 90}`:                         `"90s"`,
	`wrapped: {value: 9007199254740993}`:         `9007199254740993`,
	`free: {list_value: {values: [{}, {bool_value: true}, {struct_value: {fields: {key: "a" value: {number_value: 1.5}}}}]}}`: `[null,true,{"a":1.5}]`,
	`any: {[x/shop.All.Line]: {sku: "a"}}`:              `{"@type":"x/shop.All.Line","sku":"a"}`,
	`any: {[x/google.protobuf.Duration]: {seconds: 1}}`: `{"@type":"x/google.protobuf.Duration","value":"1s"}`,
	`any: {type_url: "x/Unknown" value: "\x08\x01"}`:    `{"@type":"x/Unknown","value":"CAE="}`,
	`price: {value: "\x07\xcf" scale: 2}`:               `"19.99"`,
	`day: {year: 2026}`:                                 `{"year":2026,"month":0,"day":0}`,
}

func TestJSONFormOfEachType(t *testing.T) {
	t.Parallel()
	text := mustCompile(t, everything)

	// The descriptors that serializers register have no JSON names.
	descriptor := protodesc.ToFileDescriptorProto(text.root)
	for _, field := range slices.Concat(descriptor.MessageType[0].Field, descriptor.MessageType[0].NestedType[1].Field) {
		field.JsonName = nil
	}
	serialized, _ := proto.Marshal(descriptor)

	for _, f := range []*File{text, mustCompile(t, base64.StdEncoding.EncodeToString(serialized))} {
		for field, want := range conversions {
			got, err := convertFirst(f, encode(t, f, field))
			name, _, _ := strings.Cut(field, ":")
			if err != nil || string(rawjson.At([]byte(got), name)) != want {
				t.Errorf("%s: got %s, %v, want %s", field, got, err, want)
			}
		}
	}
}

func TestRandomMessagesReadBackWithProtojson(t *testing.T) {
	t.Parallel()
	f := mustCompile(t, everything)
	isStandard := func(field string) bool { // in protojson's form, and with a single reading
		return !strings.HasPrefix(field, "price") && !strings.HasPrefix(field, "free") && !strings.HasPrefix(field, "any") &&
			!strings.Contains(field, "9223372036854775807")
	}
	var parts [][]byte
	for _, field := range slices.Sorted(maps.Keys(conversions)) {
		if isStandard(field) {
			parts = append(parts, encode(t, f, field))
		}
	}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var data []byte
		for range random.IntN(20) {
			if random.IntN(5) == 0 {
				data = nest(data, []protowire.Number{14, 22}[random.IntN(2)], 1)
			}
			data = append(data, parts[random.IntN(len(parts))]...)
			data = protowire.AppendVarint(append(data, 0x08), random.Uint64())
		}
		want, got := dynamicpb.NewMessage(f.root.Messages().Get(0)), dynamicpb.NewMessage(f.root.Messages().Get(0))
		text, err := convertFirst(f, data)
		err = errors.Join(err, proto.Unmarshal(data, want), protojson.Unmarshal([]byte(strings.ReplaceAll(text, `"free":null,`, "")), got))
		if err != nil || !proto.Equal(got, want) {
			t.Fatalf("seed %d: %v: %s", seed, err, text)
		}
	}
}

// nest wraps data in a message field, levels times.
func nest(data []byte, field protowire.Number, levels int) []byte {
	for range levels {
		data = protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), data)
	}
	return data
}

func TestBadDataIsRefused(t *testing.T) {
	t.Parallel()
	f := mustCompile(t, everything)
	nestedAny := nest(make([]byte, 1<<20), 6, 1)
	for range 140 {
		nestedAny = nest(append(nest([]byte("x/shop.All"), 1, 1), nest(nestedAny, 2, 1)...), 19, 1)
	}
	for i, c := range []struct {
		data []byte
		want string
	}{
		{[]byte("\x32\xff\xff\xff\xff\x07"), "truncated or malformed"},
		{nest([]byte("\x08\x01\x0a\x00"), 9, 1), "truncated or malformed"},
		{[]byte("\x62\x01\xff"), "not UTF-8"},
		{nest(nil, 14, bounds.MaxNesting-2), "<nil>"},
		{nest(nil, 14, bounds.MaxNesting-1), plain.ErrTooDeep.Error()}, // its empty map is one more level
		{nest(nil, 14, 5000), plain.ErrTooDeep.Error()},
		{slices.Repeat(nest(nil, 22, 1), 50000), plain.ErrTooLarge.Error()},
		{nestedAny, errTooManyValues.Error()},
		{nest(slices.Repeat(nest(nil, 22, 1), 1<<20), 14, 1), errTooManyValues.Error()},
		{nest(make([]byte, 5<<20), 8, 1), errTooManyValues.Error()},
		{nest(make([]byte, 5<<20), 6, 1), "<nil>"},
		{encode(t, f, `price: {value: "\x01" scale: 2147483647}`), decimal.ErrTooLong.Error()},
	} {
		_, err := convertFirst(f, c.data)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("case %d: got %v, want %s", i, err, c.want)
		}
	}
}

func TestIndexesNameAMessage(t *testing.T) {
	t.Parallel()
	f := mustCompile(t, everything)
	for indexes, want := range map[string]string{
		"\x00rest":             "shop.All rest",
		"\x02\x02rest":         "shop.Other rest",
		"\x04\x00\x00":         "shop.All.Line ", // the map before it does not count
		"\x04\x00\x02":         errNoMessage.Error(),
		"\x02\x04":             errNoMessage.Error(),
		"\x02\x01":             errNoMessage.Error(),
		"\xfe\xff\x7f\x02\x00": errNoMessage.Error(),
		"":                     errIndexes.Error(),
		"\x01":                 errIndexes.Error(),
		"\x04\x00":             errIndexes.Error(),
	} {
		message, rest, err := f.Find([]byte(indexes))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s %s", message.FullName(), rest)
		}
		if got != want {
			t.Errorf("%x: got %q, want %q", indexes, got, want)
		}
	}
}

func TestMapMayBeWrittenAsItsEntryType(t *testing.T) {
	t.Parallel()
	f := mustCompile(t, `syntax = "proto3"; message M { Inner inner = 1; message Inner {
		repeated TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } } }`)
	got, err := convertFirst(f, encode(t, f, `inner: {tags: {key: "a" value: 1}}`))
	if err != nil || got != `{"inner":{"tags":{"a":1}}}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestImitationsOfKnownTypesAreOrdinaryMessages(t *testing.T) {
	t.Parallel()
	for packageName, name := range map[string]string{"google.protobuf": "Timestamp", "confluent.type": "Decimal"} {
		f := mustCompile(t, fmt.Sprintf(`syntax = "proto3"; package %s; message M { %s f = 1; } message %[2]s { bool b = 1; }`, packageName, name))
		got, err := convertFirst(f, []byte("\x0a\x00"))
		if err != nil || got != `{"f":{"b":false}}` {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
}

func TestEveryBuiltInFileCompiles(t *testing.T) {
	t.Parallel()
	text := `syntax = "proto3";`
	for name := range googleTypes {
		text += `import "google/type/` + name + `.proto";`
	}
	for path := range confluentTypes {
		text += `import "` + path + `";`
	}
	mustCompile(t, text+`message M { google.type.Money a = 1; confluent.type.Variant b = 2; }`)
}

func TestUnusableSchemasAreRefused(t *testing.T) {
	t.Parallel()
	imports := map[string]string{"loop.proto": `import "loop.proto";`}
	for text, want := range map[string]string{
		`syntax = "proto3"; import "absent.proto"; message M { Absent a = 1; }`: "unknown type Absent",
		`syntax = "proto3"; message M { int32 a = 1; int32 b = 1; }`:            "conflicting fields",
		`import "loop.proto";`: "cycle",
		strings.Repeat("message M { /* } */ option a = '} }';", 65): "nested more than 64 levels",
		strings.Repeat(";", maxTokens):                              "more than 250000 tokens",
		"////":                                                      "neither Protobuf source nor a file descriptor",
	} {
		_, err := Compile(t.Context(), text, imports)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.100s: got %v, want %q", text, err, want)
		}
	}
}

func FuzzConvert(f *testing.F) {
	file := mustCompile(f, everything)
	for field := range conversions {
		f.Add(append([]byte{0}, encode(f, file, field)...))
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkConversion(t, file, data) })
}

func FuzzCompile(f *testing.F) {
	const small = `syntax = "proto2"; message M { optional M m = 1; map<string, E> e = 2; optional group G = 3 { optional int32 a = 1 [default = 1]; } } enum E { A = 0; }`
	serialized, _ := proto.Marshal(protodesc.ToFileDescriptorProto(mustCompile(f, small).root))
	f.Add([]byte(small), false, []byte("\x00\x0a\x00\x12\x00"))
	f.Add(serialized, true, []byte("\x00\x0a\x00\x12\x00"))
	f.Fuzz(func(t *testing.T, schema []byte, isDescriptor bool, data []byte) {
		text := string(schema)
		if isDescriptor {
			text = base64.StdEncoding.EncodeToString(schema)
		}
		if file, err := Compile(t.Context(), text, nil); err == nil {
			checkConversion(t, file, data)
		}
	})
}

func checkConversion(t *testing.T, file *File, data []byte) {
	message, data, err := file.Find(data)
	if err != nil {
		return
	}
	got, err := file.Convert(message, data)
	if err == nil && (!rawjson.Valid(got) || rawjson.DeeperThan(got, bounds.MaxNesting)) {
		t.Fatalf("got %.200s", got)
	}
}
