package testrabbit

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Package holds the servers that the tests of one Go package share, one per release, started on
// first use. The zero value is ready. TestMain runs the tests through it:
//
//	var rabbits testrabbit.Package
//
//	func TestMain(m *testing.M) { os.Exit(rabbits.Around(m).Run()) }
//
// Under withservers it uses the servers that all packages share. Safe for concurrent use.
type Package struct {
	mu      sync.Mutex
	dir     string
	servers map[Release]*Server
}

// Around returns a runner that stops the shared servers after m's tests.
func (p *Package) Around(m testserver.Runner) testserver.Runner { return testserver.Around(m, p.close) }

// Server returns the shared server of the release. Each test uses its own Vhost, and must not stop
// the server or raise its alarms. For a missing release, see testserver.Missing.
func (p *Package) Server(t testing.TB, release Release) *Server {
	t.Helper()
	found := release.find(t)
	testserver.Admit(t)
	p.mu.Lock()
	defer p.mu.Unlock()
	s, ok := p.servers[release]
	if !ok {
		var err error
		s, err = p.start(release, found)
		if err != nil {
			t.Fatalf("start RabbitMQ: %v", err)
		}
		if p.servers == nil {
			p.servers = map[Release]*Server{}
		}
		p.servers[release] = s
	}
	testserver.TellVersion(t, "RabbitMQ", s.Version)
	return s
}

func (p *Package) start(release Release, found commands) (*Server, error) {
	if s, err := attach(release, found); s != nil || err != nil {
		return s, err
	}
	if p.dir == "" {
		dir, err := os.MkdirTemp("", "testrabbit-")
		if err != nil {
			return nil, err
		}
		p.dir = dir
	}
	dir := filepath.Join(p.dir, fmt.Sprint(release))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	s, err := start(found, dir)
	if err != nil {
		os.RemoveAll(dir)
		return nil, err
	}
	return s, nil
}

func (p *Package) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.servers {
		s.close()
	}
	if p.dir != "" {
		os.RemoveAll(p.dir)
	}
}
