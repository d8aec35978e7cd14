package pgxdb

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// txIdle is the transaction status of a session that is in no transaction.
const txIdle = 'I'

// drainTimeout outlasts PgBouncer's default query_wait_timeout, after which that ends the call itself.
const drainTimeout = 150 * time.Second

// terminateMessage is what pgx writes before it closes a connection.
var terminateMessage = []byte{'X', 0, 0, 0, 4}

// drainingStream lets a call that has timed out end before its connection is closed.
//
// PgBouncer closes a server connection whose client leaves before the reply, even if the client gave up
// while it was still in the queue. New server connections are slow, so the next calls would time out
// too, and the pooler would never recover. pgx closes in the background, so no caller waits for the reply.
type drainingStream struct {
	reader   io.Reader
	writer   io.Writer
	frontend *pgproto3.Frontend
	direct   *atomic.Bool
	// unanswered is true from a request until the first byte of its reply.
	unanswered atomic.Bool
}

// drainBeforeClose puts a drainingStream under each connection. It does nothing while direct is true.
func drainBeforeClose(config *pgconn.Config, direct *atomic.Bool) {
	build := config.BuildFrontend
	config.BuildFrontend = func(reader io.Reader, writer io.Writer) *pgproto3.Frontend {
		s := &drainingStream{reader: reader, writer: writer, direct: direct}
		s.frontend = build(s, s)
		return s.frontend
	}
}

func (s *drainingStream) Read(p []byte) (int, error) {
	n, err := s.reader.Read(p)
	if n > 0 {
		s.unanswered.Store(false)
	}
	return n, err
}

func (s *drainingStream) Write(p []byte) (int, error) {
	if s.unanswered.Load() && !s.direct.Load() && bytes.Equal(p, terminateMessage) {
		err := s.drain()
		if err != nil {
			return 0, err
		}
	}
	n, err := s.writer.Write(p)
	s.unanswered.Store(err == nil)
	return n, err
}

// drain leaves the session idle.
func (s *drainingStream) drain() error {
	socket, hasDeadline := s.writer.(net.Conn)
	if hasDeadline {
		_ = socket.SetDeadline(time.Now().Add(drainTimeout)) // the read reports a closed socket
	}
	status, err := s.discardReply()
	if err != nil || status == txIdle {
		return err
	}
	rollback, err := (&pgproto3.Query{String: "ROLLBACK"}).Encode(nil)
	if err != nil {
		return err
	}
	_, err = s.writer.Write(rollback)
	if err != nil {
		return err
	}
	_, err = s.discardReply()
	return err
}

func (s *drainingStream) discardReply() (txStatus byte, err error) {
	for {
		message, err := s.frontend.Receive()
		if err != nil {
			return 0, err
		}
		ready, isLast := message.(*pgproto3.ReadyForQuery)
		if isLast {
			return ready.TxStatus, nil
		}
	}
}
