package format

import (
	"context"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/internal/inflate"
)

// decodeInflated passes a message to a decoder, without the compression that its content encoding names.
func decodeInflated(ctx context.Context, decoder core.Decoder, m *core.Origin) (*core.Job, error) {
	method := compressionOf(m)
	if method == nil || len(m.Body) == 0 {
		return decoder.Decode(ctx, m)
	}
	body, err := inflate.Body(m.Body, method)
	if err != nil {
		return nil, fmt.Errorf("the message %w", err)
	}
	inflated := *m
	inflated.Body = body
	return decoder.Decode(ctx, &inflated)
}

func compressionOf(m *core.Origin) inflate.Method {
	encoding := m.Properties.Text("content_encoding")
	for _, header := range m.Headers {
		if strings.EqualFold(header.Name, "content-encoding") {
			encoding = string(header.Value)
		}
	}
	encoding = strings.ToLower(encoding)
	switch { // Spring appends the character set
	case strings.HasPrefix(encoding, "gzip"):
		return inflate.Gzip
	case strings.HasPrefix(encoding, "deflate"):
		return inflate.Zlib
	}
	return nil
}
