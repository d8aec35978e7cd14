package registry

import (
	"crypto/tls"
	"fmt"
	"net/http"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/transport"
	keys "github.com/goconsumer/consumer/transport/schema"
)

const section = "schema_registry"

// Format returns the plug-in for the schema_registry section of a process.
func Format() format.Format {
	return format.Format{Name: section, Keys: []keys.Key{sectionKey()}, Wrap: wrap}
}

func sectionKey() keys.Key {
	return keys.Key{Name: section, Optional: true, Doc: "Decode Avro, Protobuf and JSON Schema messages with a Confluent-compatible registry.", Keys: []keys.Key{
		{Name: "url", Type: keys.NonEmpty(), Doc: "Base URL of the registry's API, or several separated by commas. It may hold a username and password. Required."},
		{Name: "username", Type: keys.String(), Doc: "Username or API key for basic authentication."},
		{Name: "password", Type: keys.String(), Secret: true, Doc: "Password or API secret for basic authentication."},
		{Name: "token", Type: keys.String(), Secret: true, Doc: "Bearer token, instead of basic authentication. A token written as `file:/PATH` is read again for each request."},
		{Name: "headers", Doc: "Further request headers. Their values are masked.", Each: &keys.Key{
			Name: "header", NameType: keys.Pattern(`^[\w.-]+$`, "is not a valid header name"), Secret: true,
			Type: keys.Pattern(`^\P{Cc}*$`, "must not contain line breaks or other control characters"),
		}},
		{Name: "use_latest", Type: keys.Bool(), Default: false, Doc: "Read each body with the latest schema of its topic, which adds the defaults of newer fields."},
		{Name: "raw_keys", Type: keys.Bool(), Default: false, Doc: "Never decode keys. Set it for binary keys, which can be mistaken for keys with a schema."},
		{Name: "tls", Doc: "Certificates, each as PEM text or a path relative to the config file.", Keys: []keys.Key{
			{Name: "ca", Type: keys.NonEmpty(), Doc: "Certificate authorities to trust instead of the system's."},
			{Name: "cert", Type: keys.NonEmpty(), Doc: "Client certificate."},
			{Name: "key", Type: keys.NonEmpty(), Secret: true, Doc: "Private key of the client certificate."},
			{Name: "server_name", Type: keys.NonEmpty(), Doc: "Name expected in the server's certificate. The default is the URL's host."},
		}},
	}}
}

// fileLoader is implemented by the config loader's processes. Only the loader knows the directory that
// paths are relative to, and where a value has come from.
type fileLoader interface {
	TLS(key string) *tls.Config
	File(key string) string
}

func wrap(p transport.Process, inner core.Decoder) core.Decoder {
	options := Options{
		URL:       transport.Get[string](p, section+".url"),
		Username:  transport.Get[string](p, section+".username"),
		Password:  transport.Get[string](p, section+".password"),
		Token:     transport.Get[string](p, section+".token"),
		RawKeys:   transport.Get[bool](p, section+".raw_keys"),
		UseLatest: transport.Get[bool](p, section+".use_latest"),
		Header:    &http.Header{},
	}
	for name, value := range transport.Get[map[string]any](p, section+".headers") {
		options.Header.Set(name, fmt.Sprint(value))
	}
	if loader, ok := p.(fileLoader); ok {
		options.TokenFile = loader.File(section + ".token")
		options.TLS = loader.TLS(section + ".tls")
	}
	r, problem := open(options)
	if problem != nil {
		p.Errorf(section+"."+problem.key, "%s", problem.text)
		return inner
	}
	return r.Decoder(inner)
}
