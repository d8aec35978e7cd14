package postgres

import (
	"encoding/binary"
	"strings"
	"sync"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// transaction has the texts of its statements.
type transaction []string

func (tx transaction) String() string { return strings.Join(tx, ";\n") }

// isComplete is for the end of a round trip, which commits unless the transaction has started with BEGIN.
func (tx transaction) isComplete() bool {
	if len(tx) == 0 {
		return false
	}
	last := tx[len(tx)-1]
	return !strings.HasPrefix(tx[0], "BEGIN") || last == "COMMIT" || last == "ROLLBACK"
}

// statementLog reads the statements that clients send through a proxy.
type statementLog struct {
	mu           sync.Mutex
	sessions     map[int64]*loggedSession
	transactions []transaction
}

type loggedSession struct {
	// unread is the start of a message whose end has yet to arrive.
	unread []byte
	// prepared has the text of each prepared statement, by name.
	prepared map[string]string
	current  transaction
}

func logStatements(proxy *testproxy.Proxy) *statementLog {
	l := &statementLog{sessions: map[int64]*loggedSession{}}
	proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		if chunk.Direction == testproxy.ToServer {
			l.read(chunk)
		}
		return testproxy.Pass
	})
	return l
}

// take returns the transactions that have ended since the previous call.
func (l *statementLog) take() []transaction {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.transactions
	l.transactions = nil
	return taken
}

func (l *statementLog) read(chunk testproxy.Chunk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[chunk.Connection]
	if s == nil {
		s = &loggedSession{prepared: map[string]string{}}
		l.sessions[chunk.Connection] = s
	}
	s.unread = append(s.unread, chunk.Bytes...)
	for {
		kind, body, isWhole := s.nextMessage()
		if !isWhole {
			return
		}
		fields := strings.SplitN(body, "\x00", 3)
		switch kind {
		case 'P': // Parse has a name and a text.
			s.prepared[fields[0]] = fields[1]
		case 'B': // Bind has a portal and a name, and precedes each execution.
			s.current = append(s.current, s.prepared[fields[1]])
		case 'Q': // Query has a text.
			s.current = append(s.current, fields[0])
		}
		endsRoundTrip := kind == 'S' || kind == 'Q'
		if endsRoundTrip && s.current.isComplete() {
			l.transactions = append(l.transactions, s.current)
			s.current = nil
		}
	}
}

// nextMessage removes a message from s.unread. Each has a kind, a length that includes itself, and a body.
func (s *loggedSession) nextMessage() (kind byte, body string, isWhole bool) {
	const lengthSize = 4
	if len(s.unread) <= lengthSize {
		return 0, "", false
	}
	kind = s.unread[0]
	message := s.unread
	if kind != 0 { // The messages that open a session have no kind, and their length starts with a zero byte.
		message = message[1:]
	}
	length := int(binary.BigEndian.Uint32(message))
	if len(message) < length {
		return 0, "", false
	}
	s.unread = message[length:]
	return kind, string(message[lengthSize:length]), true
}
