package registry

import (
	"net/http"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

// onTopic returns a Kafka record.
func onTopic(topic string, body []byte) core.Origin {
	return core.Origin{Route: topic, Body: body, Properties: core.Fields{{Name: "offset", Value: []byte("0"), JSON: true}}}
}

func wantPayload(t *testing.T, d core.Decoder, m core.Origin, want string) {
	t.Helper()
	got := mustDecode(t, d, m).Payload
	if string(got) != want {
		t.Errorf("topic %s has the payload %s, want %s", m.Route, got, want)
	}
}

func recordOf(name, fields string) testregistry.Schema {
	return testregistry.Schema{Text: `{"type":"record","name":"` + name + `","fields":[` + fields + "]}"}
}

func TestOneIDNamesAnotherSchemaInEachContext(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	fake.AddInContext(orderID, "payments-value", recordOf("Payment", `{"name":"cents","type":"long"},{"name":"currency","type":"string"}`))
	fake.AddInContext(orderID, "payments-key", recordOf("Account", `{"name":"account","type":"long"}`))
	for range 2 {
		wantPayload(t, d, onTopic("orders", framed(orderID, orderData)), orderJSON)
		wantPayload(t, d, onTopic("payments", framed(orderID, orderData)), `{"cents":7,"currency":"hi"}`)
	}
	keyed := onTopic("payments", framed(orderID, orderData))
	keyed.Key = string(framed(orderID, "\x0e"))
	wantKey(t, d, keyed, `{"account":7}`)
}

func TestAReferenceIsLookedUpInTheContextOfItsSchema(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	reference := fake.AddSubject("money", recordOf("Money", `{"name":"wrong","type":"long"}`))
	fake.AddSubject(":.billing:money", recordOf("Money", `{"name":"cents","type":"long"}`))
	payment := recordOf("Payment", `{"name":"total","type":"Money"}`)
	payment.Subject = ":.billing:payments-value"
	payment.References = []testregistry.Reference{reference}
	fake.Add(100, payment)
	wantPayload(t, d, onTopic("payments", framed(100, "\x0e")), `{"total":{"cents":7}}`)
}

func TestARegistryThatFiltersBySubjectIsAskedAgainWithoutIt(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	fake.Fail(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("subject") {
			reply(http.StatusNotFound, `{"error_code":40403}`)(w, r)
			return
		}
		fake.Answer(w, r)
	})
	wantPayload(t, d, onTopic("orders", framed(orderID, orderData)), orderJSON)
}

func TestTheMetaNamesTheBranchOfAUnionOfRecords(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	const id = `{"name":"id","type":"long"}`
	events := "[" + recordOf("shop.Paid", id).Text + "," + recordOf("shop.Refunded", id).Text + "]"
	fake.Add(100, recordOf("shop.Log", `{"name":"first","type":`+events+`},{"name":"more","type":{"type":"array","items":["null","Paid","Refunded"]}}`))
	job := mustDecode(t, d, core.Origin{Body: framed(100, "\x02\x0e"+"\x04\x00\x02\x10\x00")})
	const meta = `{"schema":{"id":100,"name":"shop.Log","unions":{"first":"shop.Refunded","more.1":"shop.Paid"}}}`
	if string(job.Payload) != `{"first":{"id":7},"more":[null,{"id":8}]}` || string(job.Meta.JSON()) != meta {
		t.Errorf("got %s with the meta %s", job.Payload, job.Meta.JSON())
	}
}
