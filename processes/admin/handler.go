package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"strings"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/web/dashboard"
	"github.com/goconsumer/consumer/internal/web/rest"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Client is a *consumer.Client. The client of a consumer.Worker also gives access to that
// worker's processes.
type Client interface{ wiring.Provider }

// HandlerOptions configure NewHandler. With neither a token nor ExternalAuth, the handler
// makes a token, as the package's documentation describes.
type HandlerOptions struct {
	// Prefix is the path at which the handler is mounted, such as "/jobs".
	Prefix string
	// Token is the bearer token. It defaults to admin.token of the client's config file,
	// unless ExternalAuth is set.
	Token string
	// ExternalAuth declares that the caller's middleware authenticates every request.
	ExternalAuth bool
	// ReadOnly rejects every request that changes something, as does admin.read_only.
	ReadOnly bool
	// Tokens are further tokens with limited rights. They default to admin.tokens of the client's
	// config file, unless ExternalAuth is set.
	Tokens *Tokens
}

// WithUser returns a context that names the user of a request in the audit trail. It is for the
// middleware that HandlerOptions.ExternalAuth declares.
func WithUser(ctx context.Context, name string) context.Context { return rest.WithUser(ctx, name) }

// NewHandler returns the dashboard, the REST API and the Kue routes for mounting in an
// HTTP server. It works until client is closed. Its event streams end when the server
// shuts down.
func NewHandler(client Client, opts HandlerOptions) (http.Handler, error) {
	prefix := strings.TrimSuffix(opts.Prefix, "/")
	if prefix != "" && path.Join("/", prefix) != prefix {
		return nil, fmt.Errorf("admin: prefix %q is not a clean absolute path such as /jobs", opts.Prefix)
	}
	service, err := wiring.ServiceOf(client)
	if err != nil {
		return nil, err
	}
	if file := service.Config().Admin; file != nil {
		opts.ReadOnly = opts.ReadOnly || file.ReadOnly
		if !opts.ExternalAuth {
			opts.Token = cmp.Or(opts.Token, file.Token)
			opts.Tokens = cmp.Or(opts.Tokens, &Tokens{all: file.Tokens})
		}
	}
	if err := opts.Tokens.check(opts.Token, service); err != nil {
		return nil, err
	}
	made := func() (string, string) { return makeToken(service.Logger(), signInBelow(prefix)) }
	if opts.ExternalAuth {
		made = nil
	}
	gate := newGate(opts.Token, opts.Tokens, opts.ReadOnly, made)
	api := rest.New(rest.Options{Service: service, Prefix: prefix, ReadOnly: gate.readOnly.Load, Logger: service.Logger()})
	routes := asClientCalls(service, http.StripPrefix(prefix, guard(service.Logger(), newMux(gate, api, true))))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == prefix { // the page's relative URLs need the trailing slash
			http.Redirect(w, r, prefix+"/", http.StatusTemporaryRedirect)
			return
		}
		if service.IsClosed() {
			rest.WriteProblem(w, http.StatusServiceUnavailable, "the worker has stopped")
			return
		}
		routes.ServeHTTP(w, r)
	}), nil
}

// newMux puts the API and the dashboard behind the access rules. The dashboard's files
// need no token: they hold no data, and they include the login form.
func newMux(gate *gate, api *rest.API, withDashboard bool) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/", gate.requireToken(api, gate.protectChanges(api)))
	if withDashboard {
		dashboard.Register(mux)
	}
	return mux
}

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// guard sets the security headers and confines a panic to its own request.
func guard(logger *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				if err, _ := v.(error); errors.Is(err, http.ErrAbortHandler) {
					panic(v)
				}
				logger.Error("admin.panicked", "path", r.URL.Path, "panic", mask.URL(fmt.Sprint(v)))
				rest.WriteProblem(w, http.StatusInternalServerError, "the host could not answer")
			}
		}()
		w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// asClientCalls makes requests count as calls of the client. An HTTP server may still be draining them after the worker
// has stopped.
func asClientCalls(service *wiring.Service, routes http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A GET may be an endless event stream, for which a shutdown must not wait.
		if service == nil || r.Method == http.MethodGet {
			routes.ServeHTTP(w, r)
			return
		}
		_ = service.Use(func() error {
			routes.ServeHTTP(w, r)
			return nil
		})
	})
}
