package celery

import (
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/internal/inflate"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// unpack returns the body of a message. On a broker without headers, Celery wraps body, headers and
// properties in one JSON object; unpack then copies those to m.
func unpack(m *core.Origin) ([]byte, error) {
	object, ok := rawjson.Trimmed(m.Body)
	if !ok || object[0] != '{' {
		return m.Body, nil
	}
	members := rawjson.MemberMap(object)
	if !startsWith(members["body"], '"') || !startsWith(members["properties"], '{') {
		return m.Body, nil
	}
	m.Headers = core.FieldsOf(members["headers"])
	m.Properties = append(core.FieldsOf(members["properties"]),
		core.Field{Name: "content_type", Value: []byte(rawjson.Text(members["content-type"]))})
	body := []byte(rawjson.Unquote(members["body"]))
	if m.Properties.Text("body_encoding") != "base64" {
		return body, nil
	}
	body, err := base64.StdEncoding.AppendDecode(nil, body)
	if err != nil {
		return nil, errors.New("the Celery message's body is not base64")
	}
	return body, nil
}

// decompress undoes Celery's compression. Its errors continue a sentence about the task.
func decompress(body []byte, method string) ([]byte, error) {
	switch method {
	case "":
		return body, nil
	case "application/x-gzip": // Celery's name for zlib
		return inflate.Body(body, inflate.Zlib)
	case "application/x-bz2":
		return inflate.Body(body, inflate.Bzip2)
	}
	return nil, fmt.Errorf("is compressed with %.100q: set task_compression to 'gzip' or 'bzip2' in its producer", method)
}
