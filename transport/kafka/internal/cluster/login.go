package cluster

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// FromURL returns a config whose connections ask credentials for their login and certificates. Errors are
// worded like those of ParseURL.
func FromURL(url string, trust *tls.Config, credentials *secret.Credentials) (Config, error) {
	address, err := ParseURL(url)
	if err != nil {
		return Config{}, err
	}
	if address.user == "" && secret.HasPassword(credentials) {
		return Config{}, errors.New("has no user for the password of its command or function: write user@ before the hosts")
	}
	c := Config{Address: address, TLS: trust, credentials: credentials, latest: secret.Follow(credentials, url, address, ParseURL)}
	c.urlSessions = newSessions(c.currentLogin)
	return c, nil
}

func (c *Config) currentLogin(ctx context.Context) (secret.Login, error) {
	inURL := c.latest.Latest(ctx)
	password, err := c.credentials.Password(ctx, inURL.password)
	return secret.Login{User: inURL.user, Password: password}, err
}

func (c *Config) saslMechanism() sasl.Mechanism {
	if c.SASL != nil {
		return c.SASL
	}
	switch c.sasl {
	case saslPlain:
		return plain.Plain(c.plainLogin)
	case saslSCRAM256:
		return scram.Sha256(c.scramLogin)
	case saslSCRAM512:
		return scram.Sha512(c.scramLogin)
	}
	return nil
}

func (c *Config) plainLogin(ctx context.Context) (plain.Auth, error) {
	login, err := c.urlSessions.logIn(ctx)
	return plain.Auth{User: login.User, Pass: login.Password}, err
}

func (c *Config) scramLogin(ctx context.Context) (scram.Auth, error) {
	login, err := c.plainLogin(ctx)
	return scram.Auth{User: login.User, Pass: login.Pass}, err
}
