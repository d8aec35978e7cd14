package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
)

// probeTimeout limits each probe of a broker that closed a connection.
const probeTimeout = 2 * time.Second

// dial connects to a broker. A broker closes the connection without a reason on a TLS
// mismatch or a missing login, so dial probes for those and returns a *core.SetupError.
func (c *Config) dial(ctx context.Context, network, host string) (net.Conn, error) {
	plain := &net.Dialer{Timeout: dialTimeout}
	opened, err := c.connect(ctx, plain, network, host)
	switch {
	case err != nil && c.secure && closedByPeer(err) && respondsToKafka(ctx, plain.DialContext, host):
		return nil, core.Setupf("the broker at %s does not accept TLS on this port: use its TLS port, or kafka:// for plaintext", host)
	case err != nil:
		return nil, err
	}
	if own := c.sessions(); own != nil {
		own.sockets.Add(opened)
	}
	return &probingConn{Conn: opened, explain: func() error { return c.explainClose(host) }}, nil
}

func (c *Config) connect(ctx context.Context, plain *net.Dialer, network, host string) (net.Conn, error) {
	if !c.secure {
		return plain.DialContext(ctx, network, host)
	}
	config := c.credentials.TLS(ctx, c.TLS)
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return tlsdial.Dial(ctx, plain, config, network, host)
}

func closedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// respondsToKafka reports whether a broker answers on connections made by dial.
func respondsToKafka(ctx context.Context, dial dialFunc, host string) bool {
	_, err := probe(ctx, dial, host, kmsg.NewPtrApiVersionsRequest())
	return err == nil
}

// explainClose returns an error if the broker requires a login or TLS that is not configured.
func (c *Config) explainClose(host string) error {
	switch {
	case c.saslMechanism() == nil && c.requiresSASL(host):
		return core.Setupf("the broker at %s requires SASL authentication: put user and password into the transport's URL, and set sasl unless the mechanism is PLAIN", host)
	case !c.secure && acceptsTLS(host):
		return core.Setupf("the broker at %s requires TLS on this port: use kafka+tls:// in the transport's URL, or a plaintext port", host)
	}
	return nil
}

func (c *Config) requiresSASL(host string) bool {
	request := kmsg.NewPtrSASLHandshakeRequest()
	request.Mechanism = "PLAIN"
	response, err := probe(context.Background(), func(ctx context.Context, network, host string) (net.Conn, error) {
		return c.connect(ctx, &net.Dialer{}, network, host)
	}, host, request)
	return err == nil && response.(*kmsg.SASLHandshakeResponse).ErrorCode != kerr.IllegalSaslState.Code
}

// acceptsTLS reports whether a server answers with a TLS handshake or alert.
func acceptsTLS(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{}).DialContext(ctx, "tcp", host)
	if err == nil {
		_ = conn.Close()
		return true
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, alert := errors.AsType[tls.AlertError](err)
	return untrusted || alert
}

type dialFunc = func(ctx context.Context, network, host string) (net.Conn, error)

// probe makes one request on a connection of its own.
func probe(ctx context.Context, dial dialFunc, host string, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(host), kgo.Dialer(dial), kgo.DisableClientMetrics())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.SeedBrokers()[0].Request(ctx, request)
}

// firstRequests is the most requests that are sent before a broker that requires a login
// closes the connection: ApiVersions, its retry with an older version, and one more.
const firstRequests = 3

// probingConn looks for the cause when the broker closes it during the first requests.
type probingConn struct {
	net.Conn
	explain  func() error
	requests atomic.Int32
}

// Write implements net.Conn.
func (c *probingConn) Write(b []byte) (int, error) {
	c.requests.Add(1)
	return c.Conn.Write(b)
}

// Read implements net.Conn.
func (c *probingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil && closedByPeer(err) && c.requests.Load() <= firstRequests {
		err = cmp.Or(c.explain(), err)
	}
	return n, err
}
