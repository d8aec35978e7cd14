package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/tlsdial"
)

// Dialer opens connections to one endpoint.
type Dialer struct {
	Endpoint Endpoint
	TLS      *tls.Config // for amqps; nil uses the system's certificate authorities
}

// dial connects to one host. A permanent failure is a *core.SetupError.
func (d *Dialer) dial(ctx context.Context, host, name string, onChange func()) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Endpoint.dialTimeout)
	defer cancel()
	stream, err := d.dialNet(ctx, host)
	if err != nil {
		return nil, tlsSetupError(fmt.Errorf("rabbitmq at %s cannot be reached: %w", host, err))
	}
	abort := context.AfterFunc(ctx, func() { _ = stream.Close() })
	w := &Socket{Conn: stream}
	opened, err := amqp091.Open(w, d.handshake(name))
	if !abort() {
		err = fmt.Errorf("no answer to the handshake: %w", context.Cause(ctx))
	}
	if err != nil {
		_ = stream.Close()
		return nil, d.handshakeError(host, cmp.Or(tlsdial.Refusal(stream), err))
	}
	c := &Conn{AMQP: opened, Socket: w, Host: host, ended: make(chan struct{})}
	closes := opened.NotifyClose(make(chan *amqp091.Error, 1))
	blocks := opened.NotifyBlocked(make(chan amqp091.Blocking, 1))
	go c.watch(closes, blocks, onChange)
	return c, nil
}

func (d *Dialer) dialNet(ctx context.Context, host string) (net.Conn, error) {
	plain := &net.Dialer{}
	if !d.Endpoint.secure {
		return plain.DialContext(ctx, "tcp", host)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if d.TLS != nil {
		config = d.TLS.Clone()
	}
	return tlsdial.Dial(ctx, plain, config, "tcp", host)
}

// handshake returns the client settings of a new connection.
func (d *Dialer) handshake(name string) amqp091.Config {
	properties := amqp091.NewConnectionProperties()
	properties["product"] = "consumer"
	properties.SetClientConnectionName(name)
	var login amqp091.Authentication = &amqp091.ExternalAuth{}
	if !d.Endpoint.external {
		login = &amqp091.PlainAuth{Username: d.Endpoint.User, Password: d.Endpoint.Password}
	}
	return amqp091.Config{
		SASL:       []amqp091.Authentication{reportFailure{login, properties}},
		Vhost:      d.Endpoint.Vhost,
		Heartbeat:  d.Endpoint.heartbeat,
		Properties: properties,
		Locale:     "en_US",
	}
}

// reportFailure asks the server to report a failed login. Otherwise it only closes the
// socket, and a wrong password looks like a network error. The capability is set in
// Response because the library overwrites the capabilities just before calling it.
type reportFailure struct {
	amqp091.Authentication
	properties amqp091.Table
}

func (a reportFailure) Response() string {
	if capabilities, ok := a.properties["capabilities"].(amqp091.Table); ok {
		capabilities["authentication_failure_close"] = true
	}
	return a.Authentication.Response()
}

// handshakeError turns permanent handshake failures into a *core.SetupError.
func (d *Dialer) handshakeError(host string, err error) error {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok && reply.Server {
		switch reply.Code {
		case amqp091.AccessRefused:
			if d.Endpoint.external {
				return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses the login by certificate: make a user there with the certificate's name, or set tls.cert and tls.key of the transport to that of one who is", host), Err: err}
			}
			return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses the login of user %q: correct user and password in the URL", host, d.Endpoint.User), Err: err}
		case amqp091.NotAllowed, amqp091.NotFound:
			return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses vhost %q: %s; create the vhost, give the user rights on it, or correct the URL", host, d.Endpoint.Vhost, reply.Reason), Err: err}
		}
	}
	if errors.Is(err, amqp091.ErrSASL) {
		return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s does not offer the login mechanism of the URL: enable it there or change auth_mechanism", host), Err: err}
	}
	return tlsSetupError(fmt.Errorf("connect to rabbitmq at %s: %w", host, err))
}

// tlsSetupError turns a certificate failure into a *core.SetupError.
func tlsSetupError(err error) error {
	if fix := tlsdial.Remedy(err, "amqp://"); fix != "" {
		return &core.SetupError{Sentence: err.Error() + "; " + fix, Err: err}
	}
	return err
}
