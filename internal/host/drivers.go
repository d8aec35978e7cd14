package host

import (
	"cmp"
	"errors"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// driverPool holds one driver per endpoint, and the embedded brokers. An endpoint is one entry under transports in the config.
type driverPool struct {
	pinned      sync.Map // endpoints whose driver a store uses; a reload does not close those
	subscribers subscriberCache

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
func (s *Service) Resolve(name string) (*config.Process, core.Driver, error) {
	process, err := s.Process(name)
	if err != nil {
		return nil, nil, err
	}
	driver, err := s.CurrentDriver(process.Transport)
	return process, driver, err
}

// CurrentDriver returns the shared driver of a transport without waiting for the broker. It is
// valid until the next reload. Do not close it.
func (s *Service) CurrentDriver(name string) (core.Driver, error) {
	endpoint, err := s.configured(name)
	if err != nil {
		return nil, err
	}
	return s.driverFor(endpoint)
}

func (s *Service) configured(name string) (processes.Endpoint, error) {
	if endpoint, ok := FindEndpoint(s.Config(), name); ok {
		return endpoint, nil
	}
	return processes.Endpoint{}, core.Setupf("transport %s is not defined in %s", name, s.Config().Path)
}

// FindEndpoint looks up a transport by name.
func FindEndpoint(cfg *config.Config, name string) (processes.Endpoint, bool) {
	for _, endpoint := range cfg.Transports {
		if endpoint.Name == name {
			return endpoint, true
		}
	}
	return processes.Endpoint{}, false
}

// driverFor returns the driver that the application has passed in for an endpoint, or else the pool's, which it opens on first use.
func (s *Service) driverFor(endpoint processes.Endpoint) (core.Driver, error) {
	pool := &s.drivers
	pool.mu.Lock()
	defer pool.mu.Unlock()
	switch {
	case pool.closed:
		return nil, core.ErrClosed
	case s.opts.Drivers[endpoint.Name] != nil:
		return s.opts.Drivers[endpoint.Name], nil
	case pool.open[endpoint] != nil:
		return pool.open[endpoint], nil
	}
	driver, err := s.newDriver(endpoint)
	if err != nil {
		return nil, err
	}
	if pool.open == nil {
		pool.open = map[processes.Endpoint]core.Driver{}
	}
	pool.open[endpoint] = driver
	return driver, nil
}

// newDriver opens a driver. drivers.mu must be held.
func (s *Service) newDriver(endpoint processes.Endpoint) (core.Driver, error) {
	address, err := s.dialURL(endpoint)
	if err != nil {
		return nil, err
	}
	kind, err := s.transportOf(endpoint)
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
		newest, _ := s.originOf(server)
		target.URL = cmp.Or(newest.URL.Value, address)
		target.Credentials = s.Credentials(server)
		target.TLS, err = endpoint.TLS.Config(s.loadTimeOf(endpoint))
		if err != nil {
			return nil, core.Setupf("transport %s: tls.%s", endpoint.Name, err)
		}
	}
	return kind.Open(target)
}

// loadTimeOf returns when an endpoint's certificates were read. Their validity is checked at that time, because a
// certificate may have expired since, and been renewed in its file.
func (s *Service) loadTimeOf(endpoint processes.Endpoint) time.Time {
	for _, cfg := range s.configsInUse() {
		if slices.Contains(cfg.Transports, endpoint) {
			return cfg.Snapshot().LoadedAt
		}
	}
	return time.Now()
}

// effectiveURL returns the endpoint's URL, or an embedded:// URL if Options.Embedded replaces every broker.
func (s *Service) effectiveURL(endpoint processes.Endpoint) string {
	if s.opts.Embedded {
		return s.opts.Transports.EmbeddedURL(endpoint.URL)
	}
	return endpoint.URL
}

func (s *Service) transportOf(endpoint processes.Endpoint) (transport.Transport, error) {
	kind, ok := s.opts.Transports.Find(s.effectiveURL(endpoint))
	if !ok {
		scheme, _, _ := strings.Cut(endpoint.URL, "://")
		return kind, core.Setupf("transport %s: this program has no driver for %s://", endpoint.Name, scheme)
	}
	return kind, nil
}

// dialURL returns the URL to connect to. For an embedded:// URL, that is the address of the embedded broker, which a
// host starts on first use. drivers.mu must be held.
func (s *Service) dialURL(endpoint processes.Endpoint) (string, error) {
	address := s.effectiveURL(endpoint)
	switch {
	case !transport.IsEmbedded(address):
		if s.Role() == RoleClient {
			s.warnIfEmbeddedElsewhere(endpoint)
		}
		return address, nil
	case s.drivers.closed:
		return "", core.ErrClosed
	case s.opts.parentBrokers[endpoint.Name] != "":
		// A child process uses the broker that its host has started.
		return s.opts.parentBrokers[endpoint.Name], nil
	case s.Role() != RoleHost:
		// A new broker would be empty, and jobs stored there would be lost on exit.
		return "", Errorf(ErrEmbedded, "transport %s is embedded, so only the program that runs it has its jobs: "+
			"use a config with the URL that consumer run logs as embedded.listening", endpoint.Name)
	}
	key := endpoint.Name + " " + address
	if broker, ok := s.drivers.embedded[key]; ok {
		return broker.url, nil
	}
	broker, err := s.startEmbedded(endpoint)
	if err != nil {
		return "", err
	}
	if s.drivers.embedded == nil {
		s.drivers.embedded = map[string]embeddedBroker{}
	}
	s.drivers.embedded[key] = broker
	return broker.url, nil
}

// startEmbedded starts an in-memory broker for an endpoint. It warns if that is of another kind than the config names.
func (s *Service) startEmbedded(endpoint processes.Endpoint) (broker embeddedBroker, err error) {
	kind, err := s.transportOf(endpoint)
	if err != nil {
		return broker, err
	}
	broker.url, broker.stop, err = kind.Embed()
	if err != nil {
		return broker, err
	}
	if configured, _ := s.opts.Transports.Find(endpoint.URL); configured.Name != kind.Name {
		s.Logger().Warn("embedded.stand_in", "transport", endpoint.Name, "detail",
			"embedded "+cmp.Or(kind.Title, kind.Name)+" stands in for "+cmp.Or(configured.Title, configured.Name)+", which cannot be embedded; "+configured.Name+" settings are ignored")
	}
	if s.opts.Embedded {
		// Other commands with this config still connect to the real broker. Leave a note in a file, so that they can warn of that.
		stopBroker, removeNote := broker.stop, s.noteEmbedded(endpoint, broker.url)
		broker.stop = func() {
			removeNote()
			stopBroker()
		}
	}
	s.Logger().Info("embedded.listening", "transport", endpoint.Name, "url", broker.url)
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

// DriverAs returns a process and its driver as the optional interface T that a command
// needs. The error wraps errors.ErrUnsupported if the driver does not implement T.
func DriverAs[T any](s *Service, name, command string) (*config.Process, T, error) {
	process, driver, err := s.Resolve(name)
	feature, ok := driver.(T)
	if err == nil && !ok {
		err = Errorf(errors.ErrUnsupported, "transport %s does not support %s", process.Transport, command)
	}
	return process, feature, err
}

// KindOf returns the kind of a transport. A driver that was passed in without a URL is named after its package.
func (s *Service) KindOf(name string) transport.Transport {
	endpoint, _ := FindEndpoint(s.Config(), name)
	kind, _ := s.opts.Transports.Find(endpoint.URL)
	if driver := s.opts.Drivers[name]; driver != nil && kind.Name == "" {
		kind.Name = path.Base(strings.TrimSuffix(reflect.Indirect(reflect.ValueOf(driver)).Type().PkgPath(), "/embedded"))
	}
	return kind
}
