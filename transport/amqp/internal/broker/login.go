package broker

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// Login is what one connection needs to be let in.
type Login struct {
	User, Password string
	TLS            *tls.Config
}

// Login returns the credentials for a new connection.
func (d *Dialer) Login(ctx context.Context) (login Login, err error) {
	login = d.logins.Latest(ctx)
	login.Password, err = d.Credentials.Password(ctx, login.Password)
	return login, err
}

func (d *Dialer) currentLogin(ctx context.Context) (secret.Login, error) {
	login, err := d.Login(ctx)
	return secret.Login{User: login.User, Password: login.Password}, err
}

// freshLoginTime keeps a source that has a new token at each call from replacing a connection that only tests its permissions.
const freshLoginTime = 5 * time.Second

// denialHandler returns the function that closes a new connection if it is denied a call, and its login has changed.
// Other connections stay, because closing one cancels the jobs that it has delivered.
func (d *Dialer) denialHandler(stream net.Conn, login Login) func() {
	openedAt := time.Now()
	return func() {
		if time.Since(openedAt) < freshLoginTime {
			return
		}
		d.denied.Add(stream)
		d.rotation.Use(secret.Login{User: login.User, Password: login.Password})
		d.rotation.NoteDenial(context.Background())
	}
}

// NoteError follows an exception of a channel. RabbitMQ keeps the connections of a user that has lost its permissions.
func (c *Conn) NoteError(err error) {
	if Code(err) == amqp091.AccessRefused {
		c.onDenial()
	}
}

// readLogin reads the TLS files too. Those of the URL override the others.
func (d *Dialer) readLogin(url string) (Login, error) {
	e, err := ParseURL(url)
	if err != nil {
		return Login{}, err
	}
	login := Login{User: e.User, Password: e.Password}
	for _, mechanism := range d.config.SASL {
		if plain, ok := mechanism.(*amqp091.PlainAuth); ok {
			login.User = plain.Username
			login.Password = plain.Password
		}
	}
	login.TLS, err = e.tls.apply(d.Credentials.TLS(context.Background(), d.config.TLSClientConfig))
	return login, err
}
