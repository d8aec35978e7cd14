package config

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

func endpointsKey(opts Options) schema.Key {
	return schema.Key{Name: "transports", Doc: "Named broker endpoints.", Each: &schema.Key{Name: "transport", Keys: []schema.Key{
		{Name: "url", Type: endpointURL(opts), Doc: "Address of the broker. The scheme selects the transport."},
		passwordCommandKey(),
		{Name: "management", Type: managementURL(), Doc: "Base URL of the RabbitMQ management API, for policy checks and statistics. Empty means none."},
		tlsKey(),
	}}}
}

func (l *loader) loadEndpoints() {
	for _, s := range l.root.at("transports").children() {
		s.require("url")
		e := processes.Endpoint{Name: s.name, URL: get[string](s, "url"), Management: get[string](s, "management")}
		if !l.opts.Embedded {
			e.TLS, l.endpointErrors[e.Name] = loadTLS(s.at("tls"))
		}
		if t, ok := l.opts.Transports.Find(e.URL); ok {
			checkEndpointKeys(s, t, e.URL)
		} else if e.URL != "" {
			// The scheme is unknown. Under Options.Partial this stops only the processes that use the endpoint.
			l.endpointErrors[e.Name] = Errors{s.newError("url", "%s", unknownScheme(e.URL, l.opts.Transports))}
		}
		l.loadOrigin(s, TransportServer(e), e.TLS)
		l.config.Transports = append(l.config.Transports, e)
	}
}

// checkEndpointKeys reports keys that have no effect on the endpoint's scheme.
func checkEndpointKeys(s section, t transport.Transport, address string) {
	scheme, _, _ := strings.Cut(address, "://")
	if s.at("management").exists() && !t.Management {
		s.errorf("management", "has no effect on %s://: leave it out", scheme)
	}
	logsIn := t.Credentials && !brokerops.IsEmbedded(address)
	if s.at("password_command").exists() && !logsIn {
		s.errorf("password_command", "has no effect on %s://: leave it out", scheme)
	}
	if !s.at("tls").exists() {
		return
	}
	switch {
	case brokerops.IsEmbedded(address):
		s.errorf("tls", "has no effect on %s: leave it out", address)
	case t.TLSSchemes[scheme] != "":
		s.errorf("tls", "has no effect on %s://: write %s://", scheme, t.TLSSchemes[scheme])
	}
}

// endpoint returns the endpoint that key names. It returns nil if the key has no value
// or an error was reported.
func (s section) endpoint(key string) *processes.Endpoint {
	name, _ := s.reference(key, "transports")
	return s.loader.endpointNamed(name)
}

func (l *loader) endpointNamed(name string) *processes.Endpoint {
	for i, e := range l.config.Transports {
		if e.Name == name && e.URL != "" {
			return &l.config.Transports[i]
		}
	}
	return nil
}

// redisEndpoint is endpoint for features that keep their data in Redis.
func (s section) redisEndpoint(key string) *processes.Endpoint {
	e := s.endpoint(key)
	if e != nil && !s.loader.mayBeRedis(*e) {
		s.errorf(key, "must name a Redis transport")
		return nil
	}
	return e
}

// storeEndpoint is endpoint for the key transport of a store's section.
func (s section) storeEndpoint() *processes.Endpoint {
	e := s.endpoint("transport")
	if e == nil {
		return nil
	}
	t, _ := s.loader.opts.Transports.Find(e.URL)
	kind := get[string](s, "store")
	switch {
	case !t.Traits.HostsTables && !s.loader.mayBeRedis(*e):
		s.errorf("transport", "must name a Redis or PostgreSQL transport")
		return nil
	case kind == "redis" && t.Traits.HostsTables, kind == "postgres" && !t.Traits.HostsTables:
		s.errorf("store", "is %s, but transport %s is not: remove this key", kind, e.Name)
	case t.Traits.HostsTables && s.has("prefix"):
		s.errorf("prefix", "applies only to Redis: on PostgreSQL, give each application a schema of its own in the transport's URL")
	}
	return e
}

// mayBeRedis is also true for any unknown scheme in a program that does not link Redis.
func (l *loader) mayBeRedis(e processes.Endpoint) bool {
	t, _ := l.opts.Transports.Find(e.URL)
	redis, _ := l.opts.Transports.Find("redis://")
	return t.Name == redis.Name
}

// reportUnusedEndpoints turns the errors of endpoints without a process into warnings.
func (l *loader) reportUnusedEndpoints() {
	for _, e := range l.config.Transports {
		if !slices.ContainsFunc(l.config.Destinations(), func(p *Process) bool { return p.Transport == e.Name }) {
			l.addProblem("", l.endpointErrors[e.Name]...)
		}
	}
}

// endpointURL is the type of a broker URL. It ignores surrounding space, which
// copied URLs and mounted secrets often have, and the case of the scheme.
func endpointURL(opts Options) *schema.Type {
	return &schema.Type{Kind: valuekind.String, Parse: func(text string) (any, error) {
		scheme, rest, ok := strings.Cut(strings.TrimSpace(text), "://")
		if !ok {
			return nil, errors.New("has no scheme: write for example redis://127.0.0.1:6379/0")
		}
		address := strings.ToLower(scheme) + "://" + rest
		if err := secret.CheckEncoding(address); err != nil {
			return nil, err
		}
		t, known := opts.Transports.Find(address)
		switch {
		case !known && !opts.Partial:
			return nil, unknownScheme(address, opts.Transports)
		case t.CheckURL != nil && !brokerops.IsEmbedded(address):
			return address, t.CheckURL(address)
		}
		return address, nil
	}}
}

// plausibleScheme tells a mistyped scheme from text that may be a password.
var plausibleScheme = regexp.MustCompile(`^[a-z0-9._+-]{1,20}$`)

func unknownScheme(address string, transports transport.Set) error {
	if sqldb.DialectOf(address) == sqldb.Postgres {
		return errors.New("is a PostgreSQL, but this program lacks that transport: import github.com/goconsumer/consumer/transport/postgres, " +
			"and pass postgres.Transport() in cli.Options.Transports, or to LoadWorker and LoadClient")
	}
	var known, embedded []string
	for _, t := range transports {
		known = append(known, t.Schemes...)
		if t.Embed != nil {
			known, embedded = append(known, "embedded"), append(embedded, "embedded://"+t.Name)
		}
	}
	slices.Sort(known)
	known = slices.Compact(known)
	scheme, _, _ := strings.Cut(address, "://")
	if brokerops.IsEmbedded(address) && len(embedded) > 0 {
		return errors.New("must be " + strings.Join(embedded, " or "))
	}
	if !plausibleScheme.MatchString(scheme) {
		return fmt.Errorf("has an unknown scheme; this program supports %s", strings.Join(known, ", "))
	}
	if best, near := nearest.Of(scheme, known); near {
		return fmt.Errorf("has the unknown scheme %q; did you mean %q?", scheme, best)
	}
	return fmt.Errorf("has the unknown scheme %q; this program supports %s", scheme, strings.Join(known, ", "))
}

func httpURL() *schema.Type {
	return schema.Checked(func(text string) error {
		u, err := url.Parse(text)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
			return errors.New("must be an http:// or https:// URL with a host")
		}
		return nil
	})
}

// managementURL may be empty, so that one file also serves a server without that API.
func managementURL() *schema.Type {
	return schema.Checked(func(text string) (err error) {
		if text != "" {
			_, err = httpURL().Parse(text)
		}
		return err
	})
}
