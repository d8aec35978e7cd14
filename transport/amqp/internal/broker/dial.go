package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
	"github.com/goconsumer/consumer/transport/amqp/internal/frame"
)

// Dialer opens connections to one endpoint.
type Dialer struct {
	Endpoint    Endpoint
	Credentials *secret.Credentials
	logins      *secret.Source[Login]
	rotation    *secret.Rotation
	denied      secret.Sockets // the connections that rotation closes
	config      amqp091.Config
	host        atomic.Int64 // index of the host to try first
}

// NewDialer returns a dialer for a URL. The fields that are set in config override the URL.
// Errors are worded like those of ParseURL.
func NewDialer(url string, config amqp091.Config, credentials *secret.Credentials) (*Dialer, error) {
	e, err := ParseURL(url)
	if err != nil {
		return nil, err
	}
	e.Vhost = cmp.Or(config.Vhost, e.Vhost)
	d := &Dialer{Endpoint: e, Credentials: credentials, config: config}
	first, err := d.readLogin(url)
	if err != nil {
		return nil, secret.Refused(err) // A child process may start in the middle of a renewal.
	}
	d.logins = secret.Follow(credentials, url, first, d.readLogin)
	d.rotation = secret.NewRotation(d.currentLogin, d.denied.CloseAll)
	return d, nil
}

// Dial tries every host once, starting with the last one that answered. onChange is called when an
// alarm starts or ends, and when the connection has ended. It must not block.
func (d *Dialer) Dial(ctx context.Context, name string, onChange func()) (*Conn, error) {
	login, err := d.Login(ctx)
	if err != nil {
		return nil, fmt.Errorf("log in to rabbitmq: %w", err)
	}
	var failed error
	hosts := d.Endpoint.hosts
	first := int(d.host.Load())
	for tried := range hosts {
		host := (first + tried) % len(hosts)
		limited, cancel := splitDeadline(ctx, len(hosts)-tried)
		c, err := d.dial(limited, hosts[host], name, login, onChange)
		cancel()
		if err == nil {
			d.host.Store(int64(host))
			return c, nil
		}
		if failed == nil {
			failed = err
		} else {
			failed = fmt.Errorf("%w; %w", failed, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, failed
}

// splitDeadline gives one of n hosts its share of ctx's remaining time, so that an
// unresponsive host cannot use it all.
func splitDeadline(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	end, limited := ctx.Deadline()
	if !limited {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/time.Duration(n))
}

// Do runs call on a temporary connection.
func (d *Dialer) Do(ctx context.Context, name string, call func(*Conn) error) error {
	c, err := d.Dial(ctx, name, func() {})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	return call(c)
}

// Unanswered is the error of a caller whose ctx has ended while it waited for another's Dial.
func (d *Dialer) Unanswered(ctx context.Context) error {
	return fmt.Errorf("rabbitmq at %s cannot be reached: %w", strings.Join(d.Endpoint.hosts, ","), context.Cause(ctx))
}

// dial connects to one host. A permanent failure is a *core.SetupError.
func (d *Dialer) dial(ctx context.Context, host, name string, login Login, onChange func()) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Endpoint.timeoutPerHost)
	defer cancel()
	stream, err := d.dialNet(ctx, host, login.TLS)
	if err != nil {
		return nil, tlsSetupError(fmt.Errorf("rabbitmq at %s cannot be reached: %w", host, err))
	}
	abort := context.AfterFunc(ctx, func() { _ = stream.Close() })
	w := &Socket{Conn: stream, frames: frame.NewReader(stream)}
	opened, err := amqp091.Open(w, d.handshake(name, login))
	if !abort() {
		err = fmt.Errorf("no answer to the handshake: %w", context.Cause(ctx))
	}
	if err != nil {
		_ = stream.Close()
		return nil, d.handshakeError(host, login.User, cmp.Or(tlsdial.Refusal(stream), err))
	}
	w.frames.SetFrameMax(opened.Config.FrameSize)
	c := &Conn{AMQP: opened, Socket: w, Host: host, ended: make(chan struct{})}
	c.onDenial = d.denialHandler(stream, login)
	closes := opened.NotifyClose(make(chan *amqp091.Error, 1))
	blocks := opened.NotifyBlocked(make(chan amqp091.Blocking, 1))
	go c.watch(closes, blocks, onChange)
	return c, nil
}

func (d *Dialer) dialNet(ctx context.Context, host string, trust *tls.Config) (net.Conn, error) {
	switch {
	case d.config.Dial != nil:
		return d.dialCustom(ctx, host, trust)
	case d.Endpoint.secure:
		return tlsdial.Dial(ctx, &net.Dialer{}, trust.Clone(), "tcp", host)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", host)
}

// dialCustom calls the user's dial function, which takes no context. A connection that
// arrives after ctx has ended is closed.
func (d *Dialer) dialCustom(ctx context.Context, host string, trust *tls.Config) (net.Conn, error) {
	var conn net.Conn
	result := make(chan error)
	go func() {
		var err error
		conn, err = d.config.Dial("tcp", host)
		select {
		case result <- err:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}()
	select {
	case err := <-result:
		if err != nil || !d.Endpoint.secure {
			return conn, err
		}
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	config := trust.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(host)
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}

// handshake returns the client settings of a new connection.
func (d *Dialer) handshake(name string, current Login) amqp091.Config {
	e := d.Endpoint
	config := amqp091.Config{
		Vhost:      e.Vhost,
		Heartbeat:  cmp.Or(d.config.Heartbeat, e.heartbeat),
		ChannelMax: cmp.Or(d.config.ChannelMax, e.channelMax),
		FrameSize:  cmp.Or(d.config.FrameSize, e.frameMax),
		Locale:     cmp.Or(d.config.Locale, "en_US"),
		Properties: amqp091.NewConnectionProperties(),
	}
	config.Properties["product"] = "consumer"
	config.Properties.SetClientConnectionName(name)
	maps.Copy(config.Properties, d.config.Properties)
	// An earlier connection may have left its capabilities in the user's table.
	delete(config.Properties, "capabilities")
	logins := d.config.SASL
	if len(logins) == 0 {
		var login amqp091.Authentication = &amqp091.PlainAuth{Username: current.User, Password: current.Password}
		if e.external {
			login = &amqp091.ExternalAuth{}
		}
		logins = []amqp091.Authentication{login}
	}
	for _, login := range logins {
		config.SASL = append(config.SASL, reportFailure{login, config.Properties})
	}
	return config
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
func (d *Dialer) handshakeError(host, user string, err error) error {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok && reply.Server {
		// A new user may get its permissions on the vhost a moment after its password.
		refused := secret.Refused(err)
		switch reply.Code {
		case amqp091.AccessRefused:
			if d.Endpoint.external {
				return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses the login by certificate: create a user with the certificate's name, or set tls.cert and tls.key of the transport to those of an existing user", host), Err: refused}
			}
			return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses the login of user %q: correct user and password in the URL or password_command", host, user), Err: refused}
		case amqp091.NotAllowed, amqp091.NotFound:
			return &core.SetupError{Sentence: fmt.Sprintf("rabbitmq at %s refuses vhost %q: %s; create the vhost, grant the user permissions on it, or correct the URL", host, d.Endpoint.Vhost, reply.Reason), Err: refused}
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
