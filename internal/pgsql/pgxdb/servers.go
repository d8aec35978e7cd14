package pgxdb

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// serverList connects a pool to the last good one of the servers of its URL. pgx would try them in order
// for each connection, and so wait for a dead one every time. The methods of a nil list do nothing.
type serverList struct {
	addresses []string
	base      *pgx.ConnConfig
	// customize is the application's BeforeConnect, or nil.
	customize func(context.Context, *pgx.ConnConfig) error
	onSwitch  func()
	ctx       context.Context
	cancel    context.CancelFunc

	mu      sync.Mutex
	current *server // It is nil until a search has succeeded.
	search  *search // It is nil unless one is in progress.
}

// server is the one that a pool uses.
type server struct {
	address string
	// inUse ends when another server has taken over. That closes all connections to this one.
	inUse  context.Context
	retire context.CancelFunc
}

// newServerList makes a config use the list. It returns nil if the config has only one server.
func newServerList(config *pgxpool.Config, onSwitch func()) *serverList {
	var addresses []string
	for _, target := range targetsOf(config.ConnConfig) {
		if !slices.Contains(addresses, addressOf(target)) {
			addresses = append(addresses, addressOf(target))
		}
	}
	if len(addresses) == 1 {
		return nil
	}
	if config.ConnConfig.ValidateConnect == nil { // A standby answers too, but is of no use.
		config.ConnConfig.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	l := &serverList{addresses: addresses, base: config.ConnConfig.Copy(), customize: config.BeforeConnect, onSwitch: onSwitch}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	config.BeforeConnect = l.beforeConnect
	return l
}

func (l *serverList) close() {
	if l != nil {
		l.cancel()
	}
}

// targetsOf has two elements for a server that is tried with and without TLS.
func targetsOf(config *pgx.ConnConfig) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, config.Fallbacks...)
}

func addressOf(target *pgconn.FallbackConfig) string {
	return net.JoinHostPort(target.Host, strconv.Itoa(int(target.Port)))
}

// configure leaves one server in a config.
func (l *serverList) configure(ctx context.Context, config *pgx.ConnConfig, address string) error {
	if l.customize != nil {
		err := l.customize(ctx, config)
		if err != nil {
			return err
		}
	}
	targets := slices.DeleteFunc(targetsOf(config), func(target *pgconn.FallbackConfig) bool { return addressOf(target) != address })
	if len(targets) == 0 { // The application has chosen another server.
		return nil
	}
	config.Host = targets[0].Host
	config.Port = targets[0].Port
	config.TLSConfig = targets[0].TLSConfig
	config.Fallbacks = targets[1:]
	return nil
}

func (l *serverList) beforeConnect(ctx context.Context, config *pgx.ConnConfig) error {
	if l.lastGood() == nil {
		err := l.startSearch().wait(ctx)
		if err != nil {
			return err
		}
	}
	chosen := l.lastGood()
	err := l.configure(ctx, config, chosen.address)
	config.DialFunc = chosen.dialWith(config.DialFunc)
	return err
}

func (l *serverList) lastGood() *server {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// findAnother reports whether another server can take the connection that has failed with err.
func (l *serverList) findAnother(ctx context.Context, err error) bool {
	failure, isConnect := errors.AsType[*pgconn.ConnectError](err)
	if l == nil || !isConnect || l.lastGood() == nil {
		return false
	}
	failed := addressOf(&pgconn.FallbackConfig{Host: failure.Config.Host, Port: failure.Config.Port})
	if l.lastGood().address == failed {
		_ = l.startSearch().wait(ctx) // The caller keeps its own error.
	}
	return slices.Contains(l.addresses, failed) && l.lastGood().address != failed
}

// startSearch returns the search in progress, or starts one.
func (l *serverList) startSearch() *search {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.search != nil {
		return l.search
	}
	s := &search{list: l, done: make(chan struct{})}
	if l.current != nil {
		s.preferred = l.current.address
	}
	l.search = s
	go s.run()
	return s
}

// endSearch takes the address that a search has found, or "".
func (l *serverList) endSearch(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.search = nil
	previous := l.current
	isUnchanged := previous != nil && previous.address == address
	if address == "" || isUnchanged {
		return
	}
	l.current = &server{address: address}
	l.current.inUse, l.current.retire = context.WithCancel(context.Background())
	if previous != nil {
		previous.retire()
		go l.onSwitch()
	}
}

// dialWith ties the connections of a dial function to the server's time in use.
func (s *server) dialWith(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.inUse, cancel)()
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		untie := context.AfterFunc(s.inUse, func() { _ = conn.Close() })
		return &tiedConn{Conn: conn, untie: untie}, nil
	}
}

type tiedConn struct {
	net.Conn
	untie func() bool
}

func (c *tiedConn) Close() error {
	c.untie()
	return c.Conn.Close()
}
