// Package registry, for applications, decodes Avro, Protobuf and JSON Schema messages with the schemas of a
// Confluent-compatible registry. Handlers get plain JSON:
//
//	reg, err := registry.New(registry.Options{URL: "https://registry.example.com", Token: token})
//	…
//	consumer.QueueConfig{Decoder: reg.Decoder(nil), Mapping: format.Mapping{Type: "meta.schema.name"}}
//
// Package protobuf gives Go handlers a generated type instead. docs/reference/schema-registry.md lists the JSON
// form of each type.
package registry

import (
	"crypto/tls"
	"fmt"
	"net/http"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
)

// Options say how to reach a registry.
type Options struct {
	// URL is the base of the REST API, to which /schemas/ids/1 can be appended. It may hold a username
	// and password. Several URLs between commas are tried in turn.
	URL string
	// Username and Password are for basic authentication. Each replaces its part of the URL.
	Username, Password string
	// Token is a bearer token. It excludes basic authentication.
	Token string
	// TokenFile holds such a token, and is read for each request. Token applies while it cannot be read.
	TokenFile string
	// Header has further headers for each request. It is a pointer so that Options can be compared.
	Header *http.Header
	// UseLatest reads each body with the latest schema of its topic, which adds the defaults of newer fields.
	UseLatest bool
	// TLS configures an https:// URL. Nil trusts the system's certificate authorities.
	TLS *tls.Config
	// RawKeys leaves all keys as they are. Set it for binary keys, which can pass for encoded ones.
	RawKeys bool
}

// Registry fetches and caches schemas. It is safe for concurrent use, and holds no connection that
// would need closing.
type Registry struct {
	schemas *cache
	keys    *keyDecoder // nil with Options.RawKeys
}

// New checks the options. It does not contact the registry.
func New(options Options) (*Registry, error) {
	r, problem := open(options)
	if problem != nil {
		return nil, fmt.Errorf("schema registry: %s %s", problem.key, problem.text)
	}
	return r, nil
}

func open(options Options) (*Registry, *optionProblem) {
	client, problem := newClient(options)
	if problem != nil {
		return nil, problem
	}
	r := &Registry{schemas: newCache(client)}
	r.schemas.useLatest = options.UseLatest
	if !options.RawKeys {
		r.keys = &keyDecoder{schemas: r.schemas}
	}
	return r, nil
}

// Decoder returns a decoder that converts a message's body and key to JSON and passes the result to
// inner. A nil inner is [format.Raw]. The job gets meta.schema, with the members id and name, and
// meta.key if the key has a schema. A null body stays null.
//
// While the registry is unavailable, a message whose schema is not cached gives [core.ErrDecodeLater].
func (r *Registry) Decoder(inner core.Decoder) core.Decoder {
	if inner == nil {
		inner = format.Raw()
	}
	return &decoder{Registry: r, inner: inner}
}
