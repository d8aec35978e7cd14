package host

import (
	"cmp"
	"errors"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Connections has the drivers of a program, and their credentials. It connects to a server on first use, and keeps the
// connection for as long as the program's client lives.
type Connections struct {
	*Settings
	transports transport.Set
	// given and parentBrokers are those of Options.
	given         map[string]core.Driver
	parentBrokers map[string]string

	drivers     driverPool
	credentials credentialPool
	isClosing   atomic.Bool
}

func newConnections(settings *Settings, opts Options) *Connections {
	c := &Connections{Settings: settings, transports: opts.Transports, given: opts.Drivers, parentBrokers: opts.parentBrokers}
	c.drivers.open = map[processes.Endpoint]core.Driver{}
	c.drivers.embedded = map[string]embeddedBroker{}
	c.openCredentials()
	return c
}

// driverPool holds one driver per endpoint, and the embedded brokers. An endpoint is one entry under transports in the config.
type driverPool struct {
	pinned sync.Map // endpoints whose driver a store uses; a reload does not close those

	mu   sync.Mutex
	open map[processes.Endpoint]core.Driver
	// embedded is keyed by transport name and embedded:// URL.
	embedded map[string]embeddedBroker
	closed   bool
}

type embeddedBroker struct {
	url  string
	stop func()
}

// Resolve returns a process and its driver.
func (c *Connections) Resolve(name string) (*config.Process, core.Driver, error) {
	process, err := c.Process(name)
	if err != nil {
		return nil, nil, err
	}
	driver, err := c.CurrentDriver(process.Transport)
	return process, driver, err
}

// CurrentDriver returns the shared driver of a transport without waiting for the broker. It is
// valid until the next reload. Do not close it.
func (c *Connections) CurrentDriver(name string) (core.Driver, error) {
	endpoint, ok := FindEndpoint(c.Config(), name)
	if !ok {
		return nil, core.Setupf("transport %s is not defined in %s", name, c.Config().Path)
	}
	return c.driverFor(endpoint)
}

// FindEndpoint looks up a transport by name.
func FindEndpoint(cfg *config.Config, name string) (processes.Endpoint, bool) {
	return slicex.Find(cfg.Transports, func(endpoint processes.Endpoint) bool { return endpoint.Name == name })
}

// driverFor returns the driver that the application has passed in for an endpoint, or else the pool's, which it opens on first use.
func (c *Connections) driverFor(endpoint processes.Endpoint) (core.Driver, error) {
	pool := &c.drivers
	pool.mu.Lock()
	defer pool.mu.Unlock()
	switch {
	case pool.closed:
		return nil, core.ErrClosed
	case c.given[endpoint.Name] != nil:
		return c.given[endpoint.Name], nil
	case pool.open[endpoint] != nil:
		return pool.open[endpoint], nil
	}
	driver, err := c.newDriver(endpoint)
	if err != nil {
		return nil, err
	}
	pool.open[endpoint] = driver
	return driver, nil
}

// newDriver opens a driver. drivers.mu must be held.
func (c *Connections) newDriver(endpoint processes.Endpoint) (core.Driver, error) {
	address, err := c.dialURL(endpoint)
	if err != nil {
		return nil, err
	}
	kind, err := c.transportOf(endpoint)
	if err != nil {
		return nil, err
	}
	target := transport.Endpoint{URL: address, Pool: endpoint.Pool}
	isExternal := address == endpoint.URL
	if isExternal { // An embedded broker has neither TLS nor a management API.
		target.Management = endpoint.Management
		server := config.TransportServer(endpoint)
		// The password in endpoint.URL may be out of date: stores keep their config at a reload, and a child process
		// inherits that config. So take the URL from the newest config that has the same server.
		target.URL = cmp.Or(c.originOf(server).URL.Value, address)
		target.Credentials = c.Credentials(server)
		target.TLS, err = endpoint.TLS.Config(c.loadTimeOf(endpoint))
		if err != nil {
			return nil, core.Setupf("transport %s: tls.%s", endpoint.Name, err)
		}
	}
	return kind.Open(target)
}

// loadTimeOf returns when an endpoint's certificates were read. Their validity is checked at that time, because a
// certificate may have expired since, and been renewed in its file.
func (s *Settings) loadTimeOf(endpoint processes.Endpoint) time.Time {
	for _, cfg := range s.configsInUse() {
		if slices.Contains(cfg.Transports, endpoint) {
			return cfg.Snapshot().LoadedAt
		}
	}
	return time.Now()
}

// effectiveURL returns the endpoint's URL, or an embedded:// URL if Options.Embedded replaces every broker.
func (c *Connections) effectiveURL(endpoint processes.Endpoint) string {
	if c.Embedded() {
		return c.transports.EmbeddedURL(endpoint.URL)
	}
	return endpoint.URL
}

func (c *Connections) transportOf(endpoint processes.Endpoint) (transport.Transport, error) {
	kind, ok := c.transports.Find(c.effectiveURL(endpoint))
	if !ok {
		scheme, _, _ := strings.Cut(endpoint.URL, "://")
		return kind, core.Setupf("transport %s: this program has no driver for %s://", endpoint.Name, scheme)
	}
	return kind, nil
}

// dialURL returns the URL to connect to. For an embedded:// URL, that is the address of the embedded broker, which a
// host starts on first use. drivers.mu must be held.
func (c *Connections) dialURL(endpoint processes.Endpoint) (string, error) {
	address := c.effectiveURL(endpoint)
	switch {
	case !brokerops.IsEmbedded(address):
		if c.Role() == RoleClient {
			c.warnIfEmbeddedElsewhere(endpoint)
		}
		return address, nil
	case c.drivers.closed:
		return "", core.ErrClosed
	case c.parentBrokers[endpoint.Name] != "":
		// A child process uses the broker that its host has started.
		return c.parentBrokers[endpoint.Name], nil
	case c.Role() != RoleHost:
		// A new broker would be empty, and jobs stored there would be lost on exit.
		return "", Errorf(ErrEmbedded, "transport %s is embedded, so only the program that runs it has its jobs: "+
			"use a config with the URL that consumer run logs as embedded.listening", endpoint.Name)
	}
	key := endpoint.Name + " " + address
	if broker, ok := c.drivers.embedded[key]; ok {
		return broker.url, nil
	}
	broker, err := c.startEmbedded(endpoint)
	if err != nil {
		return "", err
	}
	c.drivers.embedded[key] = broker
	return broker.url, nil
}

// startEmbedded starts an in-memory broker for an endpoint. It warns if that is of another kind than the config names.
func (c *Connections) startEmbedded(endpoint processes.Endpoint) (broker embeddedBroker, err error) {
	kind, err := c.transportOf(endpoint)
	if err != nil {
		return broker, err
	}
	broker.url, broker.stop, err = kind.Embed()
	if err != nil {
		return broker, err
	}
	if configured, _ := c.transports.Find(endpoint.URL); configured.Name != kind.Name {
		c.Logger().Warn("embedded.stand_in", "transport", endpoint.Name, "detail",
			"embedded "+cmp.Or(kind.Title, kind.Name)+" stands in for "+cmp.Or(configured.Title, configured.Name)+", which cannot be embedded; "+configured.Name+" settings are ignored")
	}
	if c.Embedded() {
		// Other commands with this config still connect to the real broker. Leave a note in a file, so that they can warn of that.
		stopBroker, removeNote := broker.stop, c.noteEmbedded(endpoint, broker.url)
		broker.stop = func() {
			removeNote()
			stopBroker()
		}
	}
	c.Logger().Info("embedded.listening", "transport", endpoint.Name, "url", broker.url)
	return broker, nil
}

// closeExcept closes each driver whose endpoint is neither in endpoints nor pinned.
func (p *driverPool) closeExcept(endpoints []processes.Endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for endpoint, driver := range p.open {
		if _, pinned := p.pinned.Load(endpoint); !pinned && !slices.Contains(endpoints, endpoint) {
			delete(p.open, endpoint)
			closeQuietly(driver)
		}
	}
}

func (p *driverPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, driver := range p.open {
		closeQuietly(driver)
	}
	for _, broker := range p.embedded {
		broker.stop()
	}
}

// Resolver is the part of Connections that DriverAs uses.
type Resolver interface {
	Resolve(name string) (*config.Process, core.Driver, error)
}

// DriverAs returns a process and its driver as the optional interface T that a command
// needs. The error wraps errors.ErrUnsupported if the driver does not implement T.
func DriverAs[T any](c Resolver, name, command string) (*config.Process, T, error) {
	process, driver, err := c.Resolve(name)
	feature, ok := driver.(T)
	if err == nil && !ok {
		err = Errorf(errors.ErrUnsupported, "transport %s does not support %s", process.Transport, command)
	}
	return process, feature, err
}

// OrTopic returns a Resolver that also knows the topics at a broker.
func (c *Connections) OrTopic() Resolver { return topicResolver{c} }

type topicResolver struct{ *Connections }

func (r topicResolver) Resolve(name string) (*config.Process, core.Driver, error) {
	topic := r.Config().Topic(name)
	if topic == nil || !topic.Topic.IsAtBroker {
		return r.Connections.Resolve(name)
	}
	driver, err := r.CurrentDriver(topic.Transport)
	return topic, driver, err
}

// KindOf returns the kind of a transport. A driver that was passed in without a URL is named after its package.
func (c *Connections) KindOf(name string) transport.Transport {
	endpoint, _ := FindEndpoint(c.Config(), name)
	kind, _ := c.transports.Find(endpoint.URL)
	if driver := c.given[name]; driver != nil && kind.Name == "" {
		kind.Name = path.Base(strings.TrimSuffix(reflect.Indirect(reflect.ValueOf(driver)).Type().PkgPath(), "/embedded"))
	}
	return kind
}
