package testkafka

import (
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// Proxy is a plaintext proxy for one server. It rewrites the advertised broker addresses in
// responses, so its clients cannot bypass it and each test can disrupt a shared server
// separately. The embedded testproxy.Proxy acts on the client side.
type Proxy struct {
	*testproxy.Proxy

	target    string
	addresses addresses
	listener  net.Listener
	wg        sync.WaitGroup

	mu     sync.Mutex
	filter func(Message) testproxy.Action
}

// Message is one request or response.
type Message struct {
	Request   kmsg.Key            // the API key, also for a response
	Direction testproxy.Direction // ToServer for a request, ToClient for a response
	Bytes     []byte              // header and body; must not be retained
}

// addresses maps node ids to the host:port of their proxies.
type addresses map[int32]string

// Proxy starts a proxy for the server. It stops when the test ends.
func (s *Server) Proxy(t testing.TB) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("start the proxy: %v", err)
	}
	p := &Proxy{target: s.Addr, listener: listener}
	t.Cleanup(p.close)
	p.Proxy = testproxy.Start(t, listener.Addr().String())
	p.addresses = addresses{s.ID: p.Addr()}
	p.wg.Go(func() { p.accept(t) })
	return p
}

// URL returns the proxy's address as a transport URL.
func (p *Proxy) URL() string { return "kafka://" + p.Addr() }

// FilterMessages sets the filter for requests and responses; nil passes all. f is called
// concurrently. While it blocks, later messages in that direction of the connection wait.
func (p *Proxy) FilterMessages(f func(Message) testproxy.Action) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.filter = f
}

func (p *Proxy) accept(t testing.TB) {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() {
			defer client.Close()
			server, err := net.Dial("tcp", p.target)
			if err != nil {
				return // the server is down
			}
			r := &relay{proxy: p, client: client, server: server, pendingByCorrelationID: map[int32]requestHeader{}}
			if err := r.run(); err != nil {
				t.Errorf("Kafka proxy: %v", err)
			}
		})
	}
}

func (p *Proxy) decide(m Message) testproxy.Action {
	p.mu.Lock()
	filter := p.filter
	p.mu.Unlock()
	if filter == nil {
		return testproxy.Pass
	}
	return filter(m)
}

// close runs after the client-side connections are closed.
func (p *Proxy) close() {
	p.listener.Close()
	p.wg.Wait()
}

// replace substitutes the address of the node's proxy, if it has one.
func (a addresses) replace(node int32, host *string, port *int32) {
	address, ok := a[node]
	if !ok {
		return
	}
	name, number, err := net.SplitHostPort(address)
	if err != nil {
		return
	}
	if n, err := strconv.ParseInt(number, 10, 32); err == nil {
		*host, *port = name, int32(n)
	}
}
