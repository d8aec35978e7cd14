package config

import (
	"crypto/tls"
	"path/filepath"
	"strings"

	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport/schema"
)

func tlsKey() schema.Key {
	return schema.Key{Name: "tls", Doc: "Certificates, each as PEM text or a path relative to the config file.", Keys: []schema.Key{
		{Name: "ca", Type: schema.NonEmpty(), Doc: "Certificate authorities to trust instead of the system's."},
		{Name: "cert", Type: schema.NonEmpty(), Doc: "Client certificate."},
		{Name: "key", Type: schema.NonEmpty(), Secret: true, Doc: "Private key of the client certificate."},
		{Name: "server_name", Type: schema.NonEmpty(), Doc: "Name expected in the server's certificate. The default is the URL's host."},
		{Name: "insecure", Type: schema.Bool(), Doc: "Skip verification of the server's certificate."},
	}}
}

// loadTLS reads the files of a tls section. The caller decides whom the errors affect.
func loadTLS(s section) (t processes.TLS, errs Errors) {
	readPEM := func(key string) string {
		value := get[string](s, key)
		path := s.pemPath(key)
		if path == "" {
			return value
		}
		text, err := s.loader.readFile(path)
		if err != nil {
			if written := s.at(key).entry().written; written != value { // a variable may hold a key that is not PEM
				path = written
			}
			errs = append(errs, s.newError(key, "can't be read: %s (%s); name a PEM file", path, reason(err)))
		}
		return string(text)
	}
	t = processes.TLS{
		CA: readPEM("ca"), Cert: readPEM("cert"), Key: readPEM("key"),
		ServerName: get[string](s, "server_name"), Insecure: get[bool](s, "insecure"),
	}
	if errs != nil {
		return processes.TLS{}, errs
	}
	if _, err := t.Config(s.loader.config.snapshot.LoadedAt); err != nil {
		errs = Errors{s.loader.errorAt(s.position(), "%s.%s", s.path, err)}
	}
	return t, errs
}

// pemPath returns the file that a key of a tls section names, or "" if its value is PEM text.
func (s section) pemPath(key string) string {
	value := get[string](s, key)
	if value == "" || strings.Contains(value, "-----BEGIN ") {
		return ""
	}
	if filepath.IsAbs(value) {
		return value
	}
	return filepath.Join(filepath.Dir(s.loader.file), value)
}

// TLS loads a plug-in's tls section. It returns nil if the section is empty or invalid. An error affects
// only this process.
func (s settings) TLS(key string) *tls.Config {
	loaded, errs := loadTLS(s.section.at(key))
	for _, err := range errs {
		s.section.loader.addProblem(s.Name(), err)
	}
	config, _ := loaded.Config(s.section.loader.config.snapshot.LoadedAt) // loadTLS has reported the error
	return config
}
