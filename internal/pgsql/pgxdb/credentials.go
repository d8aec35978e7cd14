package pgxdb

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// BeforeConnect returns a hook for pgx that gives a connection the current user and password, and the current
// content of the TLS files and the password file that the URL names. first was parsed from url.
func BeforeConnect(url string, first *pgx.ConnConfig, credentials *secret.Credentials) func(context.Context, *pgx.ConnConfig) error {
	first = first.Copy()
	source := secret.Follow(credentials, url, loginOf(url, first), func(url string) (login, error) {
		config, _, err := ParseURL(url)
		if err != nil {
			return login{}, err
		}
		if !slices.EqualFunc(targetsOf(config), targetsOf(first), isSameServer) {
			return login{}, errors.New("the service file or the environment names another server, which needs a restart")
		}
		return loginOf(url, config), nil
	})
	return func(ctx context.Context, config *pgx.ConnConfig) (err error) {
		latest := source.Latest(ctx)
		*config = *config.Copy() // Package stdlib passes a shallow copy.
		for _, target := range targetsOf(config) {
			latest.updateTLS(target.TLSConfig)
		}
		config.Database = cmp.Or(first.Database, first.User) // The server's default would change with the user.
		config.User = latest.user
		config.Password, err = credentials.Password(ctx, cmp.Or(latest.password, first.Password))
		return err
	}
}

// login is the part of a config that may change between connections.
type login struct {
	user, password string
	// trust is nil without TLS. All servers of a URL have the same CAs.
	trust        *tls.Config
	certificates []tls.Certificate
}

func loginOf(text string, config *pgx.ConnConfig) login {
	l := login{user: config.User, password: config.Password}
	for _, target := range targetsOf(config) {
		l.trust = cmp.Or(l.trust, target.TLSConfig)
	}
	// pgx reads the pair at each handshake, but fails while only one of its files is new. That remains the way
	// for an encrypted key, and for files that the URL does not name.
	_, query, _ := strings.Cut(text, "?")
	parameters, _ := url.ParseQuery(query)
	pair, err := tls.LoadX509KeyPair(parameters.Get("sslcert"), parameters.Get("sslkey"))
	if err == nil {
		l.certificates = []tls.Certificate{pair}
	}
	return l
}

// updateTLS changes settings in place, because pgx finds its own certificate loader by their address.
func (l login) updateTLS(settings *tls.Config) {
	if settings == nil || l.trust == nil {
		return
	}
	// Without CAs, pgx's check has the host name of one server, so it does not fit the others.
	if l.trust.RootCAs != nil {
		settings.RootCAs = l.trust.RootCAs
		settings.VerifyPeerCertificate = l.trust.VerifyPeerCertificate
	}
	settings.Certificates = l.certificates
}

func isSameServer(a, b *pgconn.FallbackConfig) bool { return addressOf(a) == addressOf(b) }
