package debezium_test

import (
	"testing"

	"github.com/goconsumer/consumer/format/debezium"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

func TestAFlattenedRowIsThePayload(t *testing.T) {
	t.Parallel()
	const key = ` {"key":{"id":7}}`
	for value, want := range map[string]string{
		`{"id":7,"op":"c","source":"web"}`: `by_topic.change derived {"id":7,"op":"c","source":"web"}`,
		`{"id":7,"__op":"u"}`:              `by_topic.update derived {"id":7,"__op":"u"}`,
		`{"id":7,"__deleted":"true"}`:      `by_topic.delete derived {"id":7,"__deleted":"true"}`,
		`{"id":7,"__deleted":"false"}`:     `by_topic.change derived {"id":7,"__deleted":"false"}`,

		`{"schema":{"fields":[` + fixed(2) + `]},"payload":{"x":"B88="}}`: `by_topic.change derived {"x":"19.99"}`,
	} {
		testformat.Want(t, debezium.Decoder(), record(`{"id":7}`, value), want+key)
	}
	d := record(`{"id":7}`, `{"id":7}`)
	d.Headers = testformat.Headers("__op", []byte(`"c"`))
	testformat.Want(t, debezium.Decoder(), d, `by_topic.create derived {"id":7}`+key)
}

func TestAnOutboxEventHasItsOwnIDAndPlainJSON(t *testing.T) {
	t.Parallel()
	for _, id := range []string{`e-1`, `"e-1"`, `{"schema":{"type":"string"},"payload":"e-1"}`} {
		for value, payload := range map[string]string{
			`{"total":1}`:     `{"total":1}`,
			`"{\"total\":1}"`: `{"total":1}`,
			`"text"`:          `{"value":"text"}`,

			`{"schema":{"type":"string"},"payload":"{\"total\":1}"}`: `{"total":1}`,
		} {
			d := record(`"4711"`, value)
			d.Route = "outbox.event.order"
			d.Headers = testformat.Headers("id", []byte(id))
			testformat.Want(t, debezium.Decoder(), d, "order e-1 "+payload+` {"key":"4711"}`)
		}
	}
}
