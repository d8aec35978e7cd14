package admin

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/web/rest"
)

// tokenHeader leaves Authorization free for a proxy's own login.
const tokenHeader = "X-Consumer-Token"

// gate decides which requests are served. A reload may change the tokens and readOnly.
type gate struct {
	keys     atomic.Pointer[keyring]
	readOnly atomic.Bool
	// made supplies the token when none is configured; see makeToken. It is nil if the surrounding
	// server authenticates requests.
	made func() (token, advice string)

	mu sync.Mutex // serializes setTokens
}

func newGate(token string, named *Tokens, readOnly bool, made func() (token, advice string)) *gate {
	g := &gate{made: made}
	g.keys.Store(&keyring{})
	g.setTokens(token, named.list())
	g.readOnly.Store(readOnly)
	return g
}

// setTokens replaces the tokens, and cancels the requests of those that are gone or have changed.
func (g *gate) setTokens(token string, named []access.Token) {
	g.mu.Lock()
	defer g.mu.Unlock()
	advice := sendConfigured
	if token == "" && len(named) == 0 && g.made != nil {
		token, advice = g.made()
	}
	previous := g.keys.Load().keys
	next := newKeyring(token, named, previous)
	next.advice = advice
	g.keys.Store(next)
	for _, k := range previous {
		if !slices.Contains(next.keys, k) {
			k.revoke()
		}
	}
}

// requireToken gives a request the rights of its token, for as long as the token is in force.
func (g *gate) requireToken(api *rest.API, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		k := g.identify(api, r)
		if k == nil {
			g.askForToken(w, r)
			return
		}
		ctx, cancel := context.WithCancel(rest.WithGrant(r.Context(), k.grant))
		defer cancel()
		stop := context.AfterFunc(k.valid, cancel)
		defer stop()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// identify returns the key of a request, or nil. It records a wrong token, and a change without one.
// A read without a token is how the dashboard finds out that it must ask for one.
func (g *gate) identify(api *rest.API, r *http.Request) *key {
	secret := tokenOf(r)
	k := g.keys.Load().find(secret)
	if k != nil {
		return k
	}
	switch {
	case secret != "":
		api.Refused(r, "the token is not known")
	case !onlyReads(r):
		api.Refused(r, "there is no token")
	}
	return nil
}

func onlyReads(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

func (g *gate) askForToken(w http.ResponseWriter, r *http.Request) {
	status := http.StatusUnauthorized
	// The dashboard gets a 403, because after a 401 a browser forgets the password for a proxy.
	if r.Header.Get(rest.OriginHeader) != "" {
		status = http.StatusForbidden
	}
	w.Header().Set("WWW-Authenticate", `Bearer realm="consumer"`)
	rest.WriteProblem(w, status, g.keys.Load().advice)
}

func tokenOf(r *http.Request) string {
	scheme, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		bearer = ""
	}
	return strings.TrimSpace(cmp.Or(r.Header.Get(tokenHeader), bearer))
}

// protectChanges rejects changes in read-only mode, and changes that a page of another
// origin sends through the user's browser.
func (g *gate) protectChanges(next http.Handler) http.Handler {
	protected := http.NewCrossOriginProtection()
	protected.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		rest.WriteProblem(w, http.StatusForbidden, "a page of another origin may not do this")
	}))
	inner := protected.Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.readOnly.Load() && !onlyReads(r) {
			rest.WriteProblem(w, http.StatusForbidden, "this server is read-only (admin.read_only)")
			return
		}
		if fromOwnPage(r) {
			next.ServeHTTP(w, r)
			return
		}
		inner.ServeHTTP(w, r)
	})
}

// fromOwnPage recognises the dashboard over plain HTTP. Browsers send no Sec-Fetch-Site there,
// and comparing Origin with Host fails behind a proxy that rewrites Host.
func fromOwnPage(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	return r.Header.Get("Sec-Fetch-Site") == "" && origin != "" && origin == r.Header.Get(rest.OriginHeader)
}
