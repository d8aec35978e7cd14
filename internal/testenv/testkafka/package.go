package testkafka

import (
	"os"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Package holds the server that the tests of one Go package share, started on first use. The zero
// value is ready. TestMain runs the tests through it:
//
//	var kafka testkafka.Package
//
//	func TestMain(m *testing.M) { os.Exit(kafka.Around(m).Run()) }
//
// Under withservers it uses the server that all packages share. Safe for concurrent use.
type Package struct {
	mu     sync.Mutex
	server *Server
	stop   func()
}

// Around returns a runner that stops the server after m's tests.
func (p *Package) Around(m testserver.Runner) testserver.Runner { return testserver.Around(m, p.close) }

// Server returns the shared server. Tests must not stop it, and must use unique topic and group
// names. If Kafka is not installed, it behaves like Start.
func (p *Package) Server(t testing.TB) *Server {
	t.Helper()
	requireKafka(t)
	testserver.Admit(t)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server == nil {
		if err := p.start(); err != nil {
			t.Fatalf("start Kafka: %v", err)
		}
	}
	p.server.logOnFailure(t)
	testserver.TellVersion(t, "Kafka", p.server.Version)
	return p.server
}

func (p *Package) start() (err error) {
	p.server, err = attach()
	if err != nil {
		return err
	}
	if p.server != nil {
		p.stop = p.server.deleteOwnTopics
		return nil
	}
	dir, err := os.MkdirTemp("", "testkafka-")
	if err != nil {
		return err
	}
	s, stop, err := Run(dir)
	if err != nil {
		os.RemoveAll(dir)
		return err
	}
	p.server = s
	p.stop = func() {
		stop()
		os.RemoveAll(dir)
	}
	return nil
}

func (p *Package) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		p.stop()
	}
}
