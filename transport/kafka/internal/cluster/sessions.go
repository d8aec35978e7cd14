package cluster

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// sessions are the connections whose logins come from one source. A broker keeps those of a deleted user or an
// expired token, and denies their requests once the user's ACLs are gone.
type sessions struct {
	ask      func(context.Context) (secret.Login, error)
	rotation *secret.Rotation
	sockets  secret.Sockets
}

func newSessions(ask func(context.Context) (secret.Login, error)) *sessions {
	s := &sessions{ask: ask}
	s.rotation = secret.NewRotation(ask, s.sockets.CloseAll)
	return s
}

func (s *sessions) logIn(ctx context.Context) (secret.Login, error) {
	login, err := s.ask(ctx)
	if err == nil {
		s.rotation.Use(login)
	}
	return login, err
}

// sessions returns nil for an application's own mechanism, whose login cannot be read.
func (c *Config) sessions() *sessions {
	if c.SASL == nil {
		return c.urlSessions
	}
	tokens, _ := c.SASL.(tokenMechanism)
	return tokens.sessions
}

// NoteError replaces the connections after a denial, if their login has changed. It does not block.
func (c *Config) NoteError(err error) {
	if err == nil || !isDenial(err) || c.sessions() == nil {
		return
	}
	go c.sessions().rotation.NoteDenial(context.Background())
}

// NotingErrors returns a function that calls NoteError and then next.
func (c *Config) NotingErrors(next func(error)) func(error) {
	return func(err error) {
		c.NoteError(err)
		next(err)
	}
}
