package secret

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Origin says where a config keeps the credentials of one server.
type Origin struct {
	URL, Management Text
	CA, Cert, Key   Text
	PasswordCommand []string
	// LoadedAt is when the values were read. A certificate among them may have expired since.
	LoadedAt time.Time `json:"-"`
}

// Fixed returns the parts of o that only a reload can change.
func (o Origin) Fixed() Origin {
	for _, text := range []*Text{&o.URL, &o.Management, &o.CA, &o.Cert, &o.Key} {
		if text.File != "" {
			text.Value = ""
		}
	}
	return o
}

// Credentials are the sources for one server. The zero value has none, so its methods return their
// arguments. It is safe for concurrent use.
//
// Package transport exports this type, so whatever only this module needs is a function, not a method.
type Credentials struct {
	logger *slog.Logger

	mu      sync.Mutex
	sources any // nil, or hides a sources; see "Weight" in DESIGN.md
	failing map[retrier]string
}

// sources are replaced together at a reload. Each may be nil.
type sources struct {
	// urls has each URL that a config has had for the server, because drivers outlive a reload.
	urls         map[string]*Source[string]
	certificates *Source[*tls.Config]
	password     *Source[string]
	command      []string
}

// New returns the credentials of a config. It reads nothing.
func New(origin Origin, logger *slog.Logger) *Credentials {
	c := &Credentials{logger: logger}
	Update(c, origin)
	return c
}

// FromFunc returns credentials whose password comes from a function.
func FromFunc(password func(context.Context) (string, error)) *Credentials {
	c := &Credentials{}
	source := &Source[string]{owner: c, name: "the password function", read: func(ctx context.Context) (string, error) {
		text, err := password(ctx)
		if err == nil && text == "" {
			return "", errors.New("the password is empty")
		}
		return text, err
	}}
	c.sources = sources{password: source}
	return c
}

// Update applies a reloaded config. Calls must not overlap.
func Update(c *Credentials, origin Origin) {
	previous := sourcesOf(c)
	next := sources{
		urls:         map[string]*Source[string]{},
		certificates: newCertificateSource(c, origin, previous.certificates),
		command:      origin.PasswordCommand,
	}
	for key, loaded := range map[string]Text{"url": origin.URL, "management": origin.Management} {
		source := newURLSource(c, key, loaded)
		next.urls[loaded.Value] = source
		for earlier := range previous.urls {
			if Address(earlier) == Address(loaded.Value) {
				next.urls[earlier] = source
			}
		}
	}
	if slices.Equal(previous.command, next.command) {
		next.password = previous.password // It has the last good password.
	} else if len(next.command) > 0 {
		next.password = FromCommand(c, "password_command", next.command, parsePassword)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sources = next
	// The other sources may be out of use now. Any that is not reports its next failure.
	for source := range c.failing {
		if source != retrier(next.password) {
			delete(c.failing, source)
		}
	}
}

func sourcesOf(c *Credentials) sources {
	c.mu.Lock()
	defer c.mu.Unlock()
	current, _ := c.sources.(sources)
	return current
}

// HasPassword reports whether a command or a function supplies the password.
func HasPassword(c *Credentials) bool { return sourcesOf(c).password != nil }

// URL returns a URL of the config with its current user and password, and any other URL unchanged.
func (c *Credentials) URL(ctx context.Context, url string) string {
	source := sourcesOf(c).urls[url]
	if source == nil {
		return url
	}
	return source.Latest(ctx)
}

// Password returns the password of the command or function, or inURL if there is neither. It fails only if
// that has never returned one.
func (c *Credentials) Password(ctx context.Context, inURL string) (string, error) {
	source := sourcesOf(c).password
	if source == nil {
		return inURL, nil
	}
	return source.Get(ctx)
}

// TLS returns settings with the current CAs and client certificate of the tls section. It does not change
// its argument, and returns nil for nil.
func (c *Credentials) TLS(ctx context.Context, settings *tls.Config) *tls.Config {
	source := sourcesOf(c).certificates
	if source == nil || settings == nil {
		return settings
	}
	latest, err := source.Get(ctx)
	if err != nil {
		return settings
	}
	settings = settings.Clone()
	settings.RootCAs = cmp.Or(latest.RootCAs, settings.RootCAs)
	if latest.Certificates != nil {
		settings.Certificates = latest.Certificates
	}
	return settings
}
