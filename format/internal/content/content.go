// Package content reads a body as its content type says.
package content

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// IsJSON reports whether a content type names JSON, such as application/json or application/ld+json.
func IsJSON(contentType string) bool {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	return strings.HasSuffix(strings.TrimSpace(media), "json")
}

// Payload returns the payload for a body that is not empty. Only a type of JSON makes it JSON, and the
// body must then be valid.
func Payload(ctx context.Context, m *core.Origin, contentType string) ([]byte, error) {
	if ctx.Value(convertedKey{}) != nil {
		return m.Payload(), nil
	}
	if !IsJSON(contentType) {
		return rawjson.Opaque(m.Body), nil
	}
	if bytes.HasPrefix(m.Body, []byte("{")) { // After this call, the engine need not scan the payload again.
		payload := m.Payload()
		if &payload[0] == &m.Body[0] {
			return payload, nil
		}
	}
	value, isValid := rawjson.Trimmed(m.Body)
	if !isValid {
		return nil, fmt.Errorf("the data is not valid JSON, but has the content type %.100q", contentType)
	}
	return rawjson.Container(value), nil
}

type convertedKey struct{}

// Converted returns the context for a message whose body has been converted to JSON. Its content type
// still describes the original.
func Converted(ctx context.Context) context.Context {
	return context.WithValue(ctx, convertedKey{}, true)
}
