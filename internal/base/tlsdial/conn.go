// Package tlsdial makes TLS connections to brokers, and says what to change where the
// two ends do not trust each other.
package tlsdial

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

// alertPatience bounds the wait for the reason of a refused connection.
const alertPatience = time.Second

// conn is a TLS connection that says why the server refused it. From TLS 1.3 a
// client certificate is judged after the client's side of the handshake has ended: the
// server sends an alert and hangs up, and a client that writes meanwhile learns from the
// failed write only that the connection is gone.
type conn struct {
	*tls.Conn
	answered atomic.Bool           // something was read: the server has let us in
	refused  atomic.Pointer[error] // the alert that was read
}

// Dial connects and makes the client's side of the handshake.
func Dial(ctx context.Context, plain *net.Dialer, config *tls.Config, network, address string) (net.Conn, error) {
	opened, err := (&tls.Dialer{NetDialer: plain, Config: config}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: opened.(*tls.Conn)}, nil
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.answered.Store(true)
	}
	if isAlert(err) {
		c.refused.Store(&err)
	}
	return n, err
}

// Refusal returns the alert that a connection of Dial has read, nil when there was
// none: for those whose library loses the reason when it reads and writes at once.
func Refusal(opened net.Conn) error {
	c, ok := opened.(*conn)
	if !ok {
		return nil
	}
	if err := c.refused.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err == nil || c.answered.Load() {
		return n, err
	}
	_ = c.SetReadDeadline(time.Now().Add(alertPatience)) // the read fails at once if the connection is closed
	if _, reason := c.Read(make([]byte, 1)); isAlert(reason) {
		return n, reason
	}
	return n, err
}

// alertMark precedes what the other end said in the errors of crypto/tls, which exports
// no type for that.
const alertMark = "remote error: tls: "

// isAlert says whether err is what the other end sent before it hung up.
func isAlert(err error) bool {
	return err != nil && strings.Contains(err.Error(), alertMark)
}
