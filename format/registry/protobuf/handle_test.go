package protobuf

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/coretest"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/registry"
	"github.com/goconsumer/consumer/format/registry/internal/protofile"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

// The generated type of these tests is typepb.Enum. This schema of its producer renames two fields, and
// adds one.
const (
	producerSchema = `syntax = "proto3"; message Menu {
		string title = 1;
		repeated Item enumvalue = 2;
		string edition = 6;
		int64 added = 30;
		message Item { string name = 1; int32 position = 2; } }`
	menuData = "\x0a\x04food" + "\x12\x07\x0a\x03tea\x10\x05" + "\x32\x03old" + "\xf0\x01\x07"
	menuText = `name: "food" enumvalue: {name: "tea" number: 5} edition: "old"`
)

func parse(t testing.TB, decoder core.Decoder, body []byte) *core.Job {
	t.Helper()
	job, err := core.Parser{Decoder: decoder, DefaultJobType: "menu"}.Parse(t.Context(), &core.Delivery{Body: body, Foreign: true})
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func viaRegistry(t testing.TB, schema testregistry.Schema, data string) *core.Job {
	t.Helper()
	fake := new(testregistry.Registry)
	fake.Add(1, schema)
	server := httptest.NewServer(fake)
	defer server.Close()
	r, err := registry.New(registry.Options{URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, r.Decoder(nil), testregistry.Frame(1, data))
}

func protobufJob(t testing.TB, schema, data string) *core.Job {
	return viaRegistry(t, testregistry.Schema{Type: "PROTOBUF", Text: schema}, "\x00"+data)
}

// edit replaces text in a copy's payload, and returns that job as it is after being stored.
func edit(t testing.TB, job *core.Job, old, replacement string) *core.Job {
	t.Helper()
	edited := *job
	edited.Payload = []byte(strings.Replace(string(job.Payload), old, replacement, 1))
	stored, err := core.DecodeAny(edited.Append(nil))
	if err != nil || !strings.Contains(string(job.Payload), old) {
		t.Fatalf("edit %s in %s: %v", old, job.Payload, err)
	}
	return stored
}

func fromText[M proto.Message](t testing.TB, text string, m M) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestJobsBecomeTheGeneratedType(t *testing.T) {
	t.Parallel()
	menu, raw := protobufJob(t, producerSchema, menuData), parse(t, format.Raw(), []byte(menuData))
	avro := testregistry.Schema{Text: `{"type":"record","name":"Menu","fields":[{"name":"name","type":"string"}]}`}
	for name, c := range map[string]struct {
		job  *core.Job
		want string
	}{
		"from the registry":        {menu, menuText},
		"after a retry":            {edit(t, menu, "", ""), menuText},
		"edited":                   {edit(t, menu, `"old"`, `"new"`), strings.Replace(menuText, "old", "new", 1)},
		"edited in a list":         {edit(t, menu, `"tea"`, `"ale"`), strings.Replace(menuText, "tea", "ale", 1)},
		"edited under the Go name": {edit(t, menu, `"title":"food"`, `"name":"wine"`), strings.Replace(menuText, "food", "wine", 1)},
		"cleared":                  {edit(t, menu, `"title":"food"`, `"name":null`), strings.Replace(menuText, `name: "food"`, "", 1)},
		"replaced":                 {edit(t, menu, string(menu.Payload), `{"sourceContext":{"fileName":"f"}}`), `source_context: {file_name: "f"}`},
		"repaired":                 {edit(t, protobufJob(t, `message M { optional bytes name = 1; }`, "\x0a\x01\xff"), `"/w=="`, `"x"`), `name: "x"`},
		"a raw body":               {raw, menuText},
		"a raw body that is text":  {parse(t, format.Raw(), []byte("\n\tfood food")), `name: "food food"`},
		"an empty raw body":        {parse(t, format.Raw(), []byte{}), ""},
		"a raw body, edited":       {edit(t, raw, string(raw.Payload), `{"name":"x"}`), `name: "x"`},
		"raw JSON":                 {parse(t, format.Raw(), []byte(`{"name":"x","base64":""}`)), `name: "x"`},
		"Avro":                     {viaRegistry(t, avro, "\x02x"), `name: "x"`},
		"an ordinary job":          {&core.Job{Payload: []byte(`{"base64":"CgF4"}`)}, ""},
		"PHP's empty object":       {&core.Job{Payload: []byte(`[]`)}, ""},
	} {
		got, err := Unmarshal[*typepb.Enum](c.job)
		if err != nil || got == nil {
			t.Errorf("%s: got %v, %v", name, got, err)
			continue
		}
		got.ProtoReflect().SetUnknown(nil)
		if !proto.Equal(got, fromText(t, c.want, new(typepb.Enum))) {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestMessageThatDoesNotFitNamesTheCauseWithoutData(t *testing.T) {
	t.Parallel()
	menu, raw := protobufJob(t, producerSchema, menuData), parse(t, format.Raw(), []byte(menuData))
	for want, job := range map[string]*core.Job{
		"the edit changed or removed field name":        edit(t, menu, `"food"`, `"secret"`),
		"field edition: its value has the wrong type":   edit(t, menu, `"old"`, `["secret"]`),
		"field options: its value has the wrong type":   edit(t, menu, `"added":7`, `"options":"secret"`),
		"field syntax: its value has the wrong type":    edit(t, menu, `"added":7`, `"syntax":"secret"`),
		"field source_context: it is not a JSON object": edit(t, menu, `"added":7`, `"source_context":"secret"`),
		"field value: its content does not fit a type":  edit(t, menu, `"added":7`, `"options":[{"value":{"@type":"secret"}}]`),
		"is not base64":                                  edit(t, raw, `"base64":"`, `"base64":"secret!`),
		"configure the schema registry":                  parse(t, format.Raw(), testregistry.Frame(1, "\x00"+menuData)),
		"the message does not fit google.protobuf.Enum:": parse(t, format.Raw(), []byte("\x0a\x7fsecret")),
	} {
		_, err := Unmarshal[*typepb.Enum](job)
		if !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

const (
	richSchema = `syntax = "proto3";
		import "confluent/type/decimal.proto";
		import "google/protobuf/any.proto";
		import "google/protobuf/struct.proto";
		import "google/protobuf/timestamp.proto";
		import "google/protobuf/wrappers.proto";
		message Rich {
			string note = 1;
			Status status = 2;
			repeated confluent.type.Decimal prices = 3;
			repeated google.protobuf.Any extras = 4;
			repeated google.protobuf.Timestamp times = 5;
			google.protobuf.UInt64Value count = 6;
			google.protobuf.Struct free = 7;
			map<string, double> ratios = 8;
			map<string, Part> by_name = 9;
			map<bool, Part> by_bool = 10;
			map<sint32, Part> by_int = 11;
			map<uint32, Part> by_uint = 12;
			map<int64, Part> by_long = 13;
			map<fixed64, Part> by_ulong = 14;
			oneof payment { string iban = 15; Part card = 16; }
			message Part { int32 size = 1; }
			enum Status { OPEN = 0; NEWER = 5; }
		}`
	richText = `status: 5
		prices: [{value: "\x07\xcf" scale: 2}, {value: "\xff\x7f"}, {value: "\x00\x80" scale: 5}]
		extras: [{type_url: "x/Unknown" value: "\x08\x01"}, {type_url: "x/google.protobuf.BoolValue" value: "\x08\x01"}]
		times: [{seconds: 1 nanos: 5}, {seconds: 9223372036854775807}]
		count: {value: 18446744073709551615}
		free: {fields: {key: "a" value: {null_value: 0}}}
		ratios: {key: "a" value: inf}
		by_name: {key: "a" value: {size: 1}} by_bool: {key: true value: {}} by_int: {key: -1 value: {}}
		by_uint: {key: 1 value: {}} by_long: {key: -1 value: {}} by_ulong: {key: 1 value: {}}
		card: {size: 2}`
)

// richJob returns a job, and the type of a program whose schema is older and names a field differently.
func richJob(t testing.TB) (*core.Job, protoreflect.MessageDescriptor) {
	file, err := protofile.Compile(t.Context(), strings.Replace(richSchema, "NEWER = 5;", "", 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	rich, _, _ := file.Find([]byte{0})
	data, _ := proto.Marshal(fromText(t, richText, dynamicpb.NewMessage(rich)))
	return protobufJob(t, strings.Replace(richSchema, "int32 size", "int32 length", 1), string(data)), rich
}

func TestEditKeepsEveryOtherValue(t *testing.T) {
	t.Parallel()
	job, rich := richJob(t)
	got := dynamicpb.NewMessage(rich)
	err := unmarshal(edit(t, job, `"note":""`, `"note":"edited"`), got)
	if err != nil || !proto.Equal(got, fromText(t, richText+` note: "edited"`, dynamicpb.NewMessage(rich))) {
		t.Errorf("got %v, %v", got, err)
	}
	for old, replacement := range map[string]string{`"19.99"`: `"much"`, `{"true":`: `{"yes":`, `"by_name":`: `"by_name":1,"x":`} {
		if unmarshal(edit(t, job, old, replacement), dynamicpb.NewMessage(rich)) == nil {
			t.Errorf("%s was accepted", replacement)
		}
	}
}

func TestHandlerGetsTheMessageOrNil(t *testing.T) {
	t.Parallel()
	var got []string
	handlers := consumertest.Registry(t, func(w *consumer.Worker) {
		Handle(w, "menu", func(_ context.Context, menu *typepb.Enum) error {
			got = append(got, fmt.Sprint(menu == nil, " ", menu.GetName()))
			return nil
		})
	})
	coretest.Run(t, handlers, protobufJob(t, producerSchema, menuData), coretest.Config{})
	coretest.Run(t, handlers, parse(t, format.Raw(), nil), coretest.Config{})
	trace := coretest.Run(t, handlers, parse(t, format.Raw(), []byte("\xff")), coretest.Config{})
	if fmt.Sprint(got) != "[false food true ]" || len(trace.Attempts) != core.DefaultRetryPolicy().MaxAttempts || trace.Dead == nil {
		t.Errorf("the handler got %q, and the bad message %v", got, trace)
	}
}

func FuzzEditedPayload(f *testing.F) {
	job, rich := richJob(f)
	f.Add([]byte(job.Payload))
	f.Fuzz(func(_ *testing.T, payload []byte) {
		edited := *job
		edited.Payload = payload
		if stored, err := core.DecodeAny(edited.Append(nil)); err == nil {
			_ = unmarshal(stored, dynamicpb.NewMessage(rich)) // it must not panic
		}
	})
}
