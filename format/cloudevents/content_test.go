package cloudevents_test

import (
	"testing"

	"github.com/goconsumer/consumer/format/cloudevents"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

func TestTheContentTypeDecidesWhatIsJSON(t *testing.T) {
	t.Parallel()
	const opaque = `{"value":"[1]","base64":"WzFd"}`
	d := cloudevents.Decoder()
	testformat.Want(t, d, binary("ce_", `{"cut":`, "content-type", "application/json"), "error: not valid JSON")
	testformat.Want(t, d, structured(`,"datacontenttype":"application/json","data_base64":"Ww=="`), "error: not valid JSON")
	testformat.Want(t, d, binary("ce_", "[1]", "content-type", "image/png"), job(opaque, `,"datacontenttype":"image/png"`, ""))
	testformat.Want(t, d, structured(`,"data_base64":"WzFd"`), job(opaque, "", ""))
}
