package debezium_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/debezium"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

func record(key, value string) core.Delivery {
	return core.Delivery{Route: "shop.public.by_topic", Key: key, Body: []byte(value)}
}

func TestTheTypeComesFromTableAndOperation(t *testing.T) {
	t.Parallel()
	for event, want := range map[string]string{
		`"op":"c","source":{"table":"orders"}`:      "orders.create",
		`"op":"u","source":{"table":"orders"}`:      "orders.update",
		`"op":"d","source":{"collection":"orders"}`: "orders.delete",
		`"op":"r","source":{}`:                      "by_topic.read",
		`"op":"t","source":{"table":"orders"}`:      "orders.truncate",

		`"ts_ms":1`:                              "debezium.heartbeat",
		`"op":"m","source":{},"message":{}`:      "debezium.message",
		`"status":"END","data_collections":null`: "debezium.transaction",
		`"source":{},"tableChanges":[]`:          "debezium.schema_change",
	} {
		for _, d := range []core.Delivery{record(`{"id":7}`, "{"+event+"}"), record(`{"schema":{},"payload":{"id":7}}`, `{"schema":{},"payload":{`+event+"}}")} {
			testformat.Want(t, debezium.Decoder(), d, want+` derived {"key":{"id":7},`+event+"} {}")
			if job, _ := testformat.Parse(t, debezium.Decoder(), d); job.Optional != strings.HasPrefix(want, "debezium.") {
				t.Errorf("%s is optional: %t", want, job.Optional)
			}
		}
	}
}

func TestATombstoneIsAnOptionalJobWithItsKey(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{`{"id":7}`: `{"id":7}`, "text": `"text"`, "": "null", `{"payload":7}`: `{"payload":7}`} {
		for _, body := range [][]byte{nil, {}, []byte(`{"schema":null,"payload":null}`)} {
			d := record(key, "")
			d.Body = body
			testformat.Want(t, debezium.Decoder(), d, `by_topic.tombstone derived {"key":`+want+`,"before":null,"after":null} {}`)
			if job, _ := testformat.Parse(t, debezium.Decoder(), d); !job.Optional {
				t.Error("a tombstone without a handler would be a dead letter")
			}
		}
	}
}

const variable = `{"type":"struct","name":"io.debezium.data.VariableScaleDecimal","field":"x"}`

func fixed(scale any) string {
	return fmt.Sprintf(`{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"%v"},"field":"x"}`, scale)
}

// row is an insert whose column x has the given schema and value.
func row(schema, value string) core.Delivery {
	return record("", `{"schema":{"fields":[{"field":"op"},{"fields":[`+schema+`],"field":"after"}]},`+
		`"payload":{"after":{"raw":"B88=","x":`+value+`},"op":"c","source":{}}}`)
}

func inserted(value string) string {
	return `by_topic.create derived {"key":null,"after":{"raw":"B88=","x":` + value + `},"op":"c","source":{}} {}`
}

func TestDecimalsBecomeExactText(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{fixed(2), `"B88="`, `"19.99"`},
		{fixed(2), `"+w=="`, `"-0.05"`},
		{fixed(2), `"gA=="`, `"-1.28"`},
		{fixed(0), `"fw=="`, `"127"`},
		{fixed(-2), `"/w=="`, `"-100"`},
		{fixed(-2), `"AA=="`, `"0"`},
		{fixed(2), `null`, `null`},
		{fixed(2), `19.99`, `19.99`},
		{variable, `{"scale":1,"value":"B88="}`, `"199.9"`},
		{variable, `{"scale":1,"value":199.9}`, `199.9`},
		{`{"type":"array","items":` + fixed(1) + `,"field":"x"}`, `["AQ==",null]`, `["0.1",null]`},
		{`{"type":"map","values":` + fixed(1) + `,"field":"x"}`, `{"a":"AQ=="}`, `{"a":"0.1"}`},
	} {
		testformat.Want(t, debezium.Decoder(), row(c[0], c[1]), inserted(c[2]))
	}
	key := `{"schema":{"fields":[` + fixed(2) + `]},"payload":{"x":"B88="}}`
	testformat.Want(t, debezium.Decoder(), record(key, ""), `by_topic.tombstone derived {"key":{"x":"19.99"},"before":null,"after":null} {}`)
}

func TestOtherMessagesAreErrors(t *testing.T) {
	t.Parallel()
	many := "[" + strings.Repeat(`"AQ==",`, 1000) + "null]"
	for want, d := range map[string]core.Delivery{
		"need a schema_registry": record("", "\x00\x00\x00\x00\x01"),
		"not a JSON object":      record("", "[]"),
		"too many digits":        row(fixed(1<<20), `"AQ=="`),
		"has no scale":           row(fixed("x"), `"AQ=="`),
		"decimal is not base64":  row(variable, `{"scale":1}`),
		"decimals are too long":  row(`{"items":`+fixed(16383)+`,"field":"x"}`, many),
		"it is nested more than": row(fixed(1), strings.Repeat("[", 300)+strings.Repeat("]", 300)),
		"event's key":            record(`{"schema":{"fields":[`+fixed("x")+`]},"payload":{"x":"AQ=="}}`, ""),
	} {
		testformat.Want(t, debezium.Decoder(), d, "error: "+want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(row(fixed(2), `"B88="`).Body, `{"id":7}`)
	f.Add(row(variable, `{"scale":1,"value":"B88="}`).Body, "")
	f.Fuzz(func(t *testing.T, body []byte, key string) {
		testformat.CheckAny(t, debezium.Decoder(), record(key, string(body)))
	})
}
