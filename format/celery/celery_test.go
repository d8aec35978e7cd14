package celery_test

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/celery"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

const (
	body = `[[9007199254740993], {"a": "é"}, {"callbacks": null, "errbacks": null, "chain": [], "chord": null}]`
	job  = `shop.add 7 {"args":[9007199254740993],"kwargs":{"a": "é"}} `
)

// want checks a task as Celery sends it to RabbitMQ and to Redis.
func want(t *testing.T, contentType, body, result string, pairs ...any) {
	t.Helper()
	headers := testformat.Headers(append([]any{"task", "shop.add", "id", "7", "eta", nil, "timelimit", []any{nil, nil}}, pairs...)...)
	onAMQP := core.Delivery{Body: []byte(body), Headers: headers, Properties: testformat.Headers("content_type", contentType)}
	wrapped, err := json.Marshal(map[string]any{
		"body": []byte(body), "content-type": contentType, "headers": json.RawMessage(onAMQP.Origin().Headers.AppendJSON(nil)),
		"properties": map[string]any{"body_encoding": "base64"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []core.Delivery{onAMQP, {Body: wrapped}} {
		testformat.Want(t, celery.Decoder(), d, result)
		got, _ := testformat.Parse(t, celery.Decoder(), d)
		if origin := got.Origin(); !bytes.Equal(origin.Body, d.Body) || origin.Headers.Text("id") != "7" {
			t.Errorf("the origin is %+v", origin)
		}
	}
}

func TestTimesBecomeDelayDeadlineAndTimeout(t *testing.T) {
	t.Parallel()
	for meta, pairs := range map[string][]any{
		`{}`:                         {"crashes", 9, "retries", 3, "timelimit", []any{}},
		`{"dueAt":1893553445679}`:    {"eta", "2030-01-02T05:04:05.678001+02:00"},
		`{"dueAt":1893553445000}`:    {"eta", "2030-01-02T03:04:05"},
		`{"dueAt":1893553446000}`:    {"eta", "2030-01-02 03:04:06+00:00"},
		`{"deadline":1893553445000}`: {"expires", "2030-01-02T03:04:05+00:00"},
		`{"deadline":1}`:             {"expires", "1970-01-01T00:00:00+00:00"},
		`{"timeoutMs":30000}`:        {"timelimit", []any{30, 20.5}},
		`{"timeoutMs":20500}`:        {"timelimit", []any{nil, 20.5}},
	} {
		want(t, "application/json", body, job+meta, pairs...)
	}
}

func compressed(text string) string {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

func TestCompressedBodiesAreRead(t *testing.T) {
	t.Parallel()
	want(t, "application/json", compressed(body), job+"{}", "compression", "application/x-gzip")
	bzipped, _ := base64.StdEncoding.DecodeString("QlpoOTFBWSZTWRPBp+YAAAGagAAEIAAACgAKIAAwwAhmgHIsuF3JFOFCQE8Gn5g=")
	want(t, "application/json", string(bzipped), `shop.add 7 {"args":[1],"kwargs":{}} {}`, "compression", "application/x-bz2")
}

func TestATaskThatCannotRunWholeIsAnError(t *testing.T) {
	t.Parallel()
	const plain = "application/json"
	for member, cause := range map[string]string{"chain": "a chain", "chord": "a chord", "callbacks": "callbacks (link)", "errbacks": "errbacks (link_error)"} {
		want(t, plain, `[[], {}, {"`+member+`": [{"task": "next"}]}]`, "error: task shop.add is not run, because it has "+cause)
	}
	want(t, plain, `[[], {}, {"chord": {"task": "next"}}]`, "error: a chord")
	want(t, "application/x-python-serialize", "\x80\x04", "error: has a pickle body")
	want(t, "application/x-msgpack", "\x93", `error: "application/x-msgpack" that is not valid JSON`)
	for _, other := range []string{`{"0": [], "1": {}}`, `[{}, {}]`, `[[], []]`, `[[]]`} {
		want(t, plain, other, "error: is not [args, kwargs, embed]")
	}
	want(t, plain, body, "error: has an eta that is not", "eta", "tomorrow")
	want(t, plain, `{"task": "shop.add"}`, "error: protocol 1", "task", nil)
	want(t, plain, body, "error: it has no header task", "task", nil)
	want(t, plain, body, `error: is compressed with "application/zstd"`, "compression", "application/zstd")
	want(t, plain, body, "error: cannot be decompressed", "compression", "application/x-gzip")
	want(t, plain, compressed(strings.Repeat(" ", 16<<20)+body), "error: more than 16 MiB", "compression", "application/x-gzip")
	testformat.Want(t, celery.Decoder(), core.Delivery{Body: []byte(`{"body":"!","properties":{"body_encoding":"base64"}}`)}, "error: not base64")
}

func TestAWrapperThatIsNotUTF8IsNotUnpacked(t *testing.T) {
	t.Parallel()
	d := core.Delivery{Body: []byte(`{"body":"[[], {}]","properties":{},"headers":{"task":"t","list":["` + "\xff" + `"]}}`)}
	testformat.Want(t, celery.Decoder(), d, "error: not a Celery task")
}

func TestAWrappedBodyNeedNotBeBase64(t *testing.T) {
	t.Parallel()
	d := core.Delivery{Body: []byte(`{"body":"[[1], {}]","headers":{"task":"t"},"properties":{}}`)}
	testformat.Want(t, celery.Decoder(), d, `t derived {"args":[1],"kwargs":{}} {}`)
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(body), "eta", "2030-01-02T03:04:05")
	f.Add([]byte(compressed(body)), "compression", "application/x-gzip")
	f.Add([]byte(`{"body":"W1tdLHt9XQ==","headers":{"task":"t","timelimit":[1,"x"]},"properties":{"body_encoding":"base64"}}`), "", "")
	f.Fuzz(func(t *testing.T, body []byte, name, value string) {
		testformat.CheckAny(t, celery.Decoder(), core.Delivery{Body: body, Headers: testformat.Headers("task", "t", name, value)})
	})
}
