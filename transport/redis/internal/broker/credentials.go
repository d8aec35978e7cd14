package broker

import (
	"context"
	"slices"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// Follow makes each new connection ask credentials for its login and certificates. e was parsed from url.
func (e *Endpoint) Follow(url string, credentials *secret.Credentials) {
	e.credentials = credentials
	e.latest = secret.Follow(credentials, url, e, ParseURL)
	e.rotation = secret.NewRotation(e.currentLogin, e.replaceable.CloseAll)
	e.Options.CredentialsProviderContext = func(ctx context.Context) (user, password string, err error) {
		login, err := e.currentLogin(ctx)
		if err == nil {
			e.rotation.Use(login)
		}
		return login.User, login.Password, err
	}
}

func (e *Endpoint) currentLogin(ctx context.Context) (secret.Login, error) {
	inURL := &e.latest.Latest(ctx).Options
	password, err := e.credentials.Password(ctx, inURL.Password)
	return secret.Login{User: inURL.Username, Password: password}, err
}

// oftenDenied lists the commands that a valid user may lack, and that hosts try again and again.
var oftenDenied = []string{"acl", "client", "cluster", "command", "config", "info", "memory", "script"}

// noteDenials follows a call that has failed. Redis keeps the connections of a user that has lost its permissions.
func (e *Endpoint) noteDenials(ctx context.Context, cmds []goredis.Cmder) {
	isDenied := func(cmd goredis.Cmder) bool {
		return secret.IsDenied(cmd.Err()) && !slices.Contains(oftenDenied, cmd.Name())
	}
	if slices.ContainsFunc(cmds, isDenied) {
		e.rotation.NoteDenial(ctx)
	}
}

// logInToSentinel stands in for the credentials provider, which go-redis does not ask for a sentinel.
func (e *Endpoint) logInToSentinel(ctx context.Context, conn *goredis.Conn) error {
	latest := e.latest.Latest(ctx)
	if latest.SentinelPassword == "" {
		return nil
	}
	if latest.SentinelUsername != "" {
		return conn.AuthACL(ctx, latest.SentinelUsername, latest.SentinelPassword).Err()
	}
	err := conn.Auth(ctx, latest.SentinelPassword).Err()
	if goredis.HasErrorPrefix(err, "AUTH <password> called without any password") { // This sentinel needs none.
		return nil
	}
	return err
}
