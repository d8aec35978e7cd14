// Package admin, for applications, serves health checks, metrics, the REST API and the dashboard.
//
//	GET /livez    200 while the program works; 503 if it must be restarted
//	GET /readyz   200 when every hosted process is ready, else 503; the JSON body lists them
//	GET /metrics  Prometheus text format
//	GET /         the dashboard
//	/api/v1/…     the REST API, described at /api/v1/openapi.json
//	/kue/…        routes for Kue clients
//
// [Listen] serves all of them on an address of their own. [NewHandler] returns the last
// three for mounting in another server. Changes and refused tokens are recorded in an audit trail.
//
// /api/v1 and /kue require a token. If none is configured, the server makes one, keeps it in
// ~/.local/state/consumer/token for the commands and libraries of the same OS user, and prints a
// sign-in link if stderr is a terminal.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/web/rest"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// closeTimeout limits the wait for requests in flight when the server stops.
const closeTimeout = 5 * time.Second

// Config configures the admin server.
type Config struct {
	Listen  string       // host:port
	Token   string       // bearer token with full access; without it and Tokens, the server makes one
	Metrics http.Handler // serves /metrics; nil = 404
	Logger  *slog.Logger // default slog.Default()

	// Client enables the dashboard and the whole REST API. Without it, the API has only
	// the process routes.
	Client Client
	// ReadOnly rejects every request that changes something.
	ReadOnly bool
	// Tokens are further tokens with limited rights. If one is for some processes only, /metrics
	// needs a token too.
	Tokens *Tokens
}

// Host is the process manager that the server monitors and controls, such as *processes.Manager.
type Host interface {
	Status() []processes.ProcessStatus
	Start(name string) error
	Stop(name string) error
	Restart(name string) error
	Pause(ctx context.Context, name string) error
	Resume(ctx context.Context, name string) error
}

var _ Host = (*processes.Manager)(nil)

// Server is the admin HTTP server.
type Server struct {
	listener net.Listener
	http     *http.Server
	gate     *gate
}

// Listen validates cfg and binds its address. It returns a *core.SetupError if the address cannot
// be bound. If hosted is nil, the server reports on the worker that cfg.Client belongs to, if any.
func Listen(cfg Config, hosted Host) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	var service *wiring.Service
	if cfg.Client != nil {
		var err error
		service, err = wiring.ServiceOf(cfg.Client)
		if err != nil {
			return nil, err
		}
	}
	if err := cfg.Tokens.check(cfg.Token, service); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, &core.SetupError{Sentence: fmt.Sprintf("admin address %s can't be used (%v); set admin.listen to another one", cfg.Listen, bindReason(err)), Err: err}
	}
	var signIn func(token string) string
	if service != nil {
		signIn = signInAt(observe.AdminAddress(listener.Addr().String()))
	}
	gate := newGate(cfg.Token, cfg.Tokens, cfg.ReadOnly, func() (string, string) { return makeToken(cfg.Logger, signIn) })
	api := rest.New(rest.Options{Service: service, Host: hosted, ReadOnly: gate.readOnly.Load, Logger: cfg.Logger})
	mux := newMux(gate, api, service != nil)
	addHealth(mux, gate, api, cfg.Metrics)
	return &Server{
		listener: listener,
		gate:     gate,
		http: &http.Server{
			Handler:           asClientCalls(service, guard(cfg.Logger, mux)),
			ReadHeaderTimeout: 5 * time.Second,
			ReadTimeout:       30 * time.Second,
			WriteTimeout:      30 * time.Second,
			IdleTimeout:       time.Minute,
			MaxHeaderBytes:    64 << 10,
			ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelWarn),
		},
	}, nil
}

func bindReason(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err
	}
	return err
}

// Addr returns the bound address.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// SetToken replaces Config.Token. Event streams and other requests that were opened with the old
// token end.
func (s *Server) SetToken(text string) { s.gate.setTokens(text, s.gate.keys.Load().named) }

// SetTokens replaces Config.Token and Config.Tokens in one step. The requests of a token that is gone
// or has changed end. After an error nothing has changed. It accepts any process name, because the
// processes may be about to change too.
func (s *Server) SetTokens(token string, named *Tokens) error {
	if err := named.check(token, nil); err != nil {
		return err
	}
	s.gate.setTokens(token, named.list())
	return nil
}

// SetReadOnly changes Config.ReadOnly.
func (s *Server) SetReadOnly(readOnly bool) { s.gate.readOnly.Store(readOnly) }

// Serve serves requests until ctx ends, then waits up to 5 s for those in flight. It may be called
// once.
func (s *Server) Serve(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- s.http.Serve(s.listener) }()
	select {
	case err := <-served:
		return fmt.Errorf("serve admin address: %w", err)
	case <-ctx.Done():
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	err := s.http.Shutdown(closing)
	if err != nil {
		_ = s.http.Close()
	}
	if end := <-served; !errors.Is(end, http.ErrServerClosed) {
		err = errors.Join(err, end)
	}
	return err
}
