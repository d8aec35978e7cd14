package registry

import (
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
