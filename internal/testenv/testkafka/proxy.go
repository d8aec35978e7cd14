package testkafka

import (
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// Proxy is a TCP proxy in front of one server. Clients of Kafka connect to the
// addresses that a server tells them; on the way through a proxy these become the
// proxy's, so that any client and any program stays behind it, and each test has
// proxies of its own in front of a server that all share. Not for TLS.
//
// All that a testproxy.Proxy can do happens on the client's side.
type Proxy struct {
	*testproxy.Proxy

	target    string
	addresses addresses
	listener  net.Listener
	wg        sync.WaitGroup

	mu     sync.Mutex
	filter func(Message) testproxy.Action
}

// Message is one request of a client, or one answer to it.
type Message struct {
	Request   kmsg.Key            // what is asked, for answers too
	Direction testproxy.Direction // ToServer: a request, ToClient: an answer
	Bytes     []byte              // from the header on; must not be kept
}

// addresses are host:port by the ids of nodes.
type addresses map[int32]string

// Proxy starts a proxy in front of the server that ends with the test.
func (s *Server) Proxy(t testing.TB) *Proxy {
	t.Helper()
	return startProxies(t, s)[0]
}

// Proxies starts one in front of each node, which all lead to each other; they end
// with the test.
func (c *Cluster) Proxies(t testing.TB) []*Proxy {
	t.Helper()
	return startProxies(t, c.Nodes...)
}

func startProxies(t testing.TB, servers ...*Server) []*Proxy {
	t.Helper()
	known := addresses{}
	var proxies []*Proxy
	for _, s := range servers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatalf("start the proxy: %v", err)
		}
		p := &Proxy{target: s.Addr, addresses: known, listener: listener}
		t.Cleanup(p.close)
		p.Proxy = testproxy.Start(t, listener.Addr().String())
		known[s.ID] = p.Addr()
		proxies = append(proxies, p)
	}
	for _, p := range proxies {
		p.wg.Go(func() { p.accept(t) })
	}
	return proxies
}

// URL is the proxied server as a transport's URL.
func (p *Proxy) URL() string { return "kafka://" + p.Addr() }

// FilterMessages lets f decide about each request and each answer; nil passes all. f
// is called from many goroutines and may block, which holds back what is behind the
// message in its direction of the connection.
func (p *Proxy) FilterMessages(f func(Message) testproxy.Action) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.filter = f
}

// LoseAnswers cuts the connection at the answer to a request: the server has carried
// it out, and nobody hears of it. It does so n times, and calls lost, if not nil,
// after each.
func (p *Proxy) LoseAnswers(request kmsg.Key, n int, lost func()) {
	var mu sync.Mutex
	p.FilterMessages(func(m Message) testproxy.Action {
		mu.Lock()
		defer mu.Unlock()
		if n <= 0 || m.Request != request || m.Direction != testproxy.ToClient {
			return testproxy.Pass
		}
		n--
		if lost != nil {
			lost()
		}
		return testproxy.Cut
	})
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
				return // an ended server refuses connections
			}
			r := &relay{proxy: p, client: client, server: server, asked: map[int32]question{}}
			if err := r.run(); err != nil {
				t.Errorf("the proxy of Kafka: %v", err)
			}
		})
	}
}

// decide asks the filter.
func (p *Proxy) decide(m Message) testproxy.Action {
	p.mu.Lock()
	filter := p.filter
	p.mu.Unlock()
	if filter == nil {
		return testproxy.Pass
	}
	return filter(m)
}

// close runs after the end of the connections on the client's side.
func (p *Proxy) close() {
	p.listener.Close()
	p.wg.Wait()
}

// replace puts the proxy's address in the place of the node's; a node without a proxy
// keeps its own.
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
