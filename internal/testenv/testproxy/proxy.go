// Package testproxy is a TCP proxy that injects network failures. It can close or refuse
// connections, stall or drop traffic in one direction, and count bytes.
package testproxy

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Direction is the way bytes travel.
type Direction int

const (
	// ToServer is the direction from the program under test to the broker.
	ToServer Direction = iota
	// ToClient is the direction from the broker to the program under test.
	ToClient
)

// Action is a filter's decision about one chunk.
type Action int

const (
	Pass Action = iota // forward it
	Drop               // discard it
	Cut                // discard it and close the connection
	// Vanish forwards all but the end of it. From then on, the proxy forwards nothing and closes nothing,
	// as if the network were gone.
	Vanish
)

// Chunk is the result of one read. A large message may span several.
type Chunk struct {
	Connection int64 // counts from 1
	Direction  Direction
	Bytes      []byte // must not be kept
}

// Proxy forwards connections to one target until its test ends. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	target   string
	done     chan struct{}
	wg       sync.WaitGroup

	connections atomic.Int64
	bytes       [2]atomic.Int64

	mu       sync.Mutex
	refuse   bool
	ended    bool
	vanished bool
	stalled  [2]chan struct{} // nil = flowing; closed when it flows again
	filter   func(Chunk) Action
	pairs    map[*pair]struct{}
}

type pair struct {
	number         int64
	client, server net.Conn
}

func (p *pair) close() {
	p.client.Close()
	p.server.Close()
}

// Start listens on a free loopback port and forwards to target.
func Start(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("start the proxy: %v", err)
	}
	p := &Proxy{listener: listener, target: target, done: make(chan struct{}), pairs: map[*pair]struct{}{}}
	p.wg.Go(p.accept)
	t.Cleanup(p.close)
	return p
}

// Addr returns the proxy's listen address.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Connections counts the connections so far, excluding refused ones.
func (p *Proxy) Connections() int64 { return p.connections.Load() }

// Bytes counts the bytes received in one direction, including dropped ones.
func (p *Proxy) Bytes(d Direction) int64 { return p.bytes[d].Load() }

// Cut closes every open connection.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.pairs {
		c.close()
	}
}

// Redirect sends new connections to another target. Open ones stay where they are.
func (p *Proxy) Redirect(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Refuse closes new connections at once while on is true.
func (p *Proxy) Refuse(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuse = on
}

// Stall blocks one direction of all current and new connections until Resume.
func (p *Proxy) Stall(d Direction) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stalled[d] == nil {
		p.stalled[d] = make(chan struct{})
	}
}

// Resume ends Stall and forwards the blocked bytes.
func (p *Proxy) Resume(d Direction) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stalled[d] != nil {
		close(p.stalled[d])
		p.stalled[d] = nil
	}
}

// Filter sets the function that decides each chunk; nil passes all. f is called concurrently.
func (p *Proxy) Filter(f func(Chunk) Action) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.filter = f
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serve(client) })
	}
}

func (p *Proxy) serve(client net.Conn) {
	p.mu.Lock()
	refuse, target := p.refuse, p.target
	p.mu.Unlock()
	if refuse {
		client.Close()
		return
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		client.Close()
		return
	}
	c := &pair{number: p.connections.Add(1), client: client, server: server}
	p.mu.Lock()
	p.pairs[c] = struct{}{}
	if p.refuse || p.ended {
		// The proxy has begun to refuse connections, or has ended, during the dial.
		c.close()
	}
	p.mu.Unlock()

	var halves sync.WaitGroup
	halves.Go(func() { p.pump(c, ToServer, server, client) })
	halves.Go(func() { p.pump(c, ToClient, client, server) })
	halves.Wait()
	p.mu.Lock()
	delete(p.pairs, c)
	p.mu.Unlock()
}

// pump copies one direction until either side ends; then both ends close.
func (p *Proxy) pump(c *pair, d Direction, to io.Writer, from io.Reader) {
	defer c.close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			p.bytes[d].Add(int64(n))
			switch p.pass(Chunk{c.number, d, buffer[:n]}) {
			case Pass:
				if _, err := to.Write(buffer[:n]); err != nil {
					return
				}
			case Cut:
				return
			case Vanish:
				p.Vanish()
				_, _ = to.Write(buffer[:max(n-lostTail, 0)])
			case Drop:
			}
		}
		if err != nil {
			p.awaitEndIfVanished()
			return
		}
	}
}

// lostTail is the size of the last two messages of a PostgreSQL request: an Execute and the Sync.
const lostTail = 15

// Vanish stalls both directions, and keeps the end of a connection from the other side.
func (p *Proxy) Vanish() {
	p.mu.Lock()
	p.vanished = true
	p.mu.Unlock()
	p.Stall(ToServer)
	p.Stall(ToClient)
}

// HasVanished reports whether Vanish was called, or returned by a filter.
func (p *Proxy) HasVanished() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.vanished
}

func (p *Proxy) awaitEndIfVanished() {
	if p.HasVanished() {
		<-p.done
	}
}

// pass waits while the direction is stalled and asks the filter.
func (p *Proxy) pass(chunk Chunk) Action {
	for {
		p.mu.Lock()
		stalled, filter := p.stalled[chunk.Direction], p.filter
		p.mu.Unlock()
		if stalled == nil {
			if filter == nil {
				return Pass
			}
			return filter(chunk)
		}
		select {
		case <-stalled:
		case <-p.done:
			return Cut
		}
	}
}

func (p *Proxy) close() {
	close(p.done)
	p.listener.Close()
	p.mu.Lock()
	p.ended = true
	p.mu.Unlock()
	p.Cut()
	p.wg.Wait()
}

// LoseReplies closes a connection instead of forwarding the reply to a request that contains text,
// so the server executes the request but the client sees an error. It does so n times and calls
// lost, if not nil, each time.
func (p *Proxy) LoseReplies(text string, n int, lost func()) {
	var mu sync.Mutex
	asked := map[int64]bool{}
	p.Filter(func(c Chunk) Action {
		mu.Lock()
		defer mu.Unlock()
		if n <= 0 {
			return Pass
		}
		switch {
		case c.Direction == ToServer && bytes.Contains(c.Bytes, []byte(text)):
			asked[c.Connection] = true
		case c.Direction == ToClient && asked[c.Connection]:
			n--
			delete(asked, c.Connection)
			if lost != nil {
				lost()
			}
			return Cut
		}
		return Pass
	})
}
