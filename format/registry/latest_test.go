package registry

import (
	"encoding/binary"
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

func startWithLatest(t *testing.T) (*testregistry.Registry, core.Decoder) {
	fake := newFake()
	server := httptest.NewServer(fake)
	t.Cleanup(server.Close)
	return fake, decoderFor(t, Options{URL: server.URL, UseLatest: true})
}

func TestTheLatestSchemaAddsDefaultsAndDropsFields(t *testing.T) {
	t.Parallel()
	fake, d := startWithLatest(t)
	fake.AddLatest("orders-value", recordOf("shop.Order", `{"name":"number","aliases":["id"],"type":"long"},
		{"name":"big","type":"long","default":9007199254740993},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":5,"scale":2},"default":"\u0007\u00cf"},
		{"name":"coupon","type":["null","string"],"default":null}`))
	wantPayload(t, d, onTopic("orders", framed(orderID, orderData)), `{"number":7,"big":9007199254740993,"price":"19.99","coupon":null}`)

	fake.AddLatest("refunds-value", testregistry.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; package shop;
		message Refund { int64 order_id = 1; string reason = 2; }`})
	wantPayload(t, d, onTopic("refunds", framed(shopID, "\x02\x02\x08\x07")), `{"order_id":7,"reason":""}`)
	wantError(t, d, onTopic("refunds", framed(shopID, "\x00\x08\x07")), false, "the latest schema has no message shop.Order")
}

func TestTheLatestSchemaOfASubjectThatIsNamedAfterItsRecord(t *testing.T) {
	t.Parallel()
	fake, d := startWithLatest(t)
	writer := keySchema
	writer.Subject = "Key"
	fake.Add(100, writer)
	fake.AddLatest("Key", recordOf("Key", `{"name":"id","type":"long"},{"name":"shard","type":"int","default":1}`))
	wantPayload(t, d, onTopic("keys", framed(100, "\x0e")), `{"id":7,"shard":1}`)
}

func TestALatestSchemaThatCannotReadAMessageSaysSo(t *testing.T) {
	t.Parallel()
	fake, d := startWithLatest(t)
	fake.AddLatest("required-value", recordOf("shop.Order", `{"name":"added","type":"long"}`))
	fake.AddLatest("protobuf-value", shopSchema)
	for topic, cause := range map[string]string{
		"required": `the latest schema of subject "required-value" cannot read it`,
		"protobuf": "it has another type",
		"absent":   "the registry has no subject for its topic",
	} {
		wantError(t, d, onTopic(topic, framed(orderID, orderData)), false, cause)
	}
}

func logical(stored, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, stored, name)
}

func TestTheLatestSchemaKeepsTheValueThatWasWritten(t *testing.T) {
	t.Parallel()
	const (
		cents   = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`
		finer   = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":4}`
		fixed   = `{"type":"fixed","name":"Money","size":2,"logicalType":"decimal","precision":4,"scale":%d}`
		nested  = `{"type":"map","values":{"type":"array","items":%s}}`
		list    = `{"type":"record","name":"Item","fields":[{"name":"p","type":%s},{"name":"next","type":["null","Item"]}]}`
		former  = `{"type":"record","name":"old.Line","fields":[{"name":"p","type":` + cents + `}]}`
		renamed = `["null",{"type":"record","name":"new.Item","aliases":[%q],"fields":[{"name":"price","aliases":["p"],"type":` + finer + `}]}]`
		price   = "\x04\x07\xcf"
	)
	millis, micros := logical("long", "timestamp-millis"), logical("long", "timestamp-micros")
	instant := string(binary.AppendVarint(nil, 1767323045678))
	for name, c := range map[string]struct{ writer, reader, data, want string }{
		"scale":             {cents, finer, price, `"19.99"`},
		"scale of a fixed":  {fmt.Sprintf(fixed, 2), fmt.Sprintf(fixed, 4), price[1:], `"19.99"`},
		"big decimal":       {cents, logical("bytes", "big-decimal"), price, `"19.99"`},
		"decimal to string": {cents, `"string"`, price, `"19.99"`},
		"string to decimal": {`"string"`, cents, "\x0a19.99", `"19.99"`},
		"unit":              {millis, micros, instant, `"2026-01-02T03:04:05.678Z"`},
		"zone":              {logical("long", "local-timestamp-millis"), millis, instant, `"2026-01-02T03:04:05.678"`},
		"time of day":       {logical("int", "time-millis"), logical("long", "time-micros"), "\x0e", `"00:00:00.007"`},
		"date to timestamp": {logical("int", "date"), `["null",` + millis + `]`, "\x0e", `"1970-01-08"`},
		"unknown unit":      {`"long"`, micros, instant, `1767323045678`},
		"reordered union":   {`["null",` + cents + `]`, `["string",` + finer + `,"null"]`, "\x02" + price, `"19.99"`},
		"containers":        {fmt.Sprintf(nested, cents), fmt.Sprintf(nested, finer), "\x02\x02k\x02" + price + "\x00\x00", `{"k":["19.99"]}`},
		"recursion":         {fmt.Sprintf(list, cents), fmt.Sprintf(list, finer), price + "\x02" + price + "\x00", `{"p":"19.99","next":{"p":"19.99","next":null}}`},
		"full alias":        {former, fmt.Sprintf(renamed, "old.Line"), price, `{"price":"19.99"}`},
		"short alias":       {former, fmt.Sprintf(renamed, "Line"), price, `{"price":"19.99"}`},
		"plain promotions":  {`["int","long"]`, `"double"`, "\x00\x0e", `7`},
	} {
		t.Run(name, func(t *testing.T) {
			wantPayload(t, afterChange(t, c.writer, c.reader), onTopic("rows", framed(100, c.data)), `{"v":`+c.want+`}`)
		})
	}
}

func TestAValueThatTheLatestSchemaWouldChangeIsADeadLetter(t *testing.T) {
	t.Parallel()
	date, millis := logical("int", "date"), logical("long", "timestamp-millis")
	for writer, reader := range map[string]string{"[" + date + "]": `"double"`, "[" + date + "," + millis + "]": millis} {
		wantError(t, afterChange(t, writer, reader), onTopic("rows", framed(100, "\x00\x0e")), false, "field v: the logical type has changed")
	}
}

// afterChange returns a decoder for the topic rows, whose field v has changed its type since schema 100.
func afterChange(t *testing.T, writer, reader string) core.Decoder {
	fake, d := startWithLatest(t)
	fake.Add(100, recordOf("Row", `{"name":"v","type":`+writer+`}`))
	fake.AddLatest("rows-value", recordOf("Row", `{"name":"v","type":`+reader+`}`))
	return d
}
