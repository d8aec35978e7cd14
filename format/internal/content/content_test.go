package content

import (
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestTheContentTypeDecidesWhetherABodyIsJSON(t *testing.T) {
	for _, c := range []struct{ contentType, body, want string }{
		{"application/json", `{"a":1}`, `{"a":1}`},
		{"Application/LD+JSON; charset=utf-8", " [1]\n", `[1]`},
		{"application/json", `7`, `{"value":7}`},
		{"text/plain", `{}`, `{"value":"{}","base64":"e30="}`},
	} {
		got, err := Payload(t.Context(), &core.Origin{Body: []byte(c.body)}, c.contentType)
		if err != nil || string(got) != c.want {
			t.Errorf("%s as %s gives %s, %v; want %s", c.body, c.contentType, got, err, c.want)
		}
	}
}

func TestInvalidJSONIsAnError(t *testing.T) {
	for _, body := range []string{`{"a":`, `text`} {
		got, err := Payload(t.Context(), &core.Origin{Body: []byte(body)}, "application/json")
		if err == nil {
			t.Errorf("%s gives %s", body, got)
		}
	}
}

func TestAConvertedBodyIsJSONWhateverItsContentType(t *testing.T) {
	const body = `{"a":1}`
	got, err := Payload(Converted(t.Context()), &core.Origin{Body: []byte(body)}, "application/avro")
	if err != nil || string(got) != body {
		t.Errorf("got %s, %v", got, err)
	}
}
