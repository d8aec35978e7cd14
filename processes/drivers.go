package processes

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
)

// closeTimeout bounds how long a publisher or driver may take to close.
const closeTimeout = 2 * time.Second

// drivers caches one driver per endpoint, created on first use.
type drivers struct {
	factories map[string]driverFunc
	shared    Resources // replaces factories if it is set

	mu     sync.Mutex
	cache  map[Endpoint]core.Driver
	closed bool
}

func newDrivers(factories map[string]driverFunc, shared Resources) *drivers {
	return &drivers{factories: factories, shared: shared, cache: map[Endpoint]core.Driver{}}
}

// check returns an error if no driver handles the endpoint's URL scheme.
func (d *drivers) check(e Endpoint) error {
	if scheme, _, _ := strings.Cut(e.URL, "://"); d.shared == nil && d.factories[scheme] == nil {
		return core.Setupf("transport %s: this program has no driver for %s://", e.Name, scheme)
	}
	return nil
}

func (d *drivers) open(e Endpoint) (core.Driver, error) {
	if err := d.check(e); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, core.ErrClosed
	}
	if d.shared != nil {
		return d.shared.Driver(e)
	}
	if driver := d.cache[e]; driver != nil {
		return driver, nil
	}
	scheme, _, _ := strings.Cut(e.URL, "://")
	driver, err := d.factories[scheme](e)
	if err != nil {
		return nil, err
	}
	d.cache[e] = driver
	return driver, nil
}

// closeUnused closes the drivers of all endpoints that are not in used. Their sources and
// publishers must already be closed.
func (d *drivers) closeUnused(used map[Endpoint]bool, logger *slog.Logger) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for e, driver := range d.cache {
		if used[e] {
			continue
		}
		delete(d.cache, e)
		if err := driver.Close(ctx); err != nil {
			logger.Warn("driver.close_failed", "transport", e.Name, "error", mask.URL(err.Error()))
		}
	}
}

// close closes all drivers. Later calls of open fail.
func (d *drivers) close(logger *slog.Logger) {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.closeUnused(nil, logger)
	if d.shared != nil {
		d.shared.Release()
	}
}
