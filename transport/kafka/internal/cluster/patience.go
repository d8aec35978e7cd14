package cluster

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// PatientDialer returns options with which a client retries after a refused or closed connection, whenever
// isPatient reports true. By itself, the client takes both for a wrong configuration and fails the request.
func (c *Config) PatientDialer(isPatient func() bool) ([]kgo.Opt, error) {
	dial, err := c.dialer()
	if err != nil {
		return nil, err
	}
	patient := func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := dial(ctx, network, host)
		if err == nil {
			return &patientConn{Conn: conn, isPatient: isPatient}, nil
		}
		if !isPatient() || ctx.Err() != nil || setuperr.Is(Wrap("dial", err)) {
			return nil, err
		}
		return nil, transientError{op: "dial", cause: err}
	}
	// dial already has the user's TLS settings, which the client refuses beside a dialer.
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(patient)}, nil
}

// dialer returns the function with which the clients connect. Only a client can read the user's options.
func (c *Config) dialer() (dialFunc, error) {
	if c.Custom == nil {
		return c.dial, nil
	}
	client, err := c.SharedClient("options")
	if err != nil {
		return nil, err
	}
	defer client.Close()
	dial, ok := client.OptValue(kgo.Dialer).(dialFunc)
	if !ok {
		return nil, errors.New("this version of franz-go does not report its dialer")
	}
	return dial, nil
}

// transientError looks like a network timeout, which the client retries. After one with the operation "dial",
// the client also looks up the group's coordinator again.
type transientError struct {
	op    string
	cause error
}

func (e transientError) Error() string { return e.cause.Error() }

func (e transientError) Unwrap() error { return &net.OpError{Op: e.op, Err: os.ErrDeadlineExceeded} }

// patientConn reports its end as a transientError.
type patientConn struct {
	net.Conn
	isPatient func() bool
	hasRead   bool
}

// Read implements net.Conn.
func (c *patientConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.hasRead = c.hasRead || n > 0
	if err == nil || !closedByPeer(err) || !c.isPatient() {
		return n, err
	}
	if c.hasRead {
		return n, transientError{op: "read", cause: err}
	}
	// A proxy has accepted the connection for a broker that is down.
	return n, transientError{op: "dial", cause: err}
}
