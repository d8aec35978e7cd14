package rest

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/shared/access"
)

// OriginHeader holds the origin of the dashboard. A page of another origin cannot set it, because
// that needs a CORS preflight, which the server never grants.
const OriginHeader = "X-Consumer-Origin"

type (
	grantKey struct{}
	userKey  struct{}
)

// WithGrant gives a request the rights of its token. The API refuses a request without any.
func WithGrant(ctx context.Context, grant access.Grant) context.Context {
	return context.WithValue(ctx, grantKey{}, grant)
}

func grantOf(ctx context.Context) access.Grant {
	grant, _ := ctx.Value(grantKey{}).(access.Grant)
	return grant
}

// WithUser names the user of a request for the audit trail.
func WithUser(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, userKey{}, name)
}

func callerOf(r *http.Request) audit.Caller {
	caller := audit.Caller{Via: audit.ViaREST, Token: grantOf(r.Context()).Name, Address: r.RemoteAddr, ForwardedFor: r.Header.Get("X-Forwarded-For")}
	caller.User, _ = r.Context().Value(userKey{}).(string)
	if header := grantOf(r.Context()).UserHeader; header != "" && caller.User == "" {
		// If a proxy appends its value to the client's, the first one alone could name anybody.
		caller.User = strings.Join(r.Header.Values(header), ", ")
	}
	if address, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		caller.Address = address
	}
	if r.Header.Get(OriginHeader) != "" {
		caller.Via = audit.ViaDashboard
	}
	return caller
}

// guard applies the rule of a route, and audits its changes and refusals. Every route passes through it.
func (a *API) guard(route string, rule rule, next http.HandlerFunc) http.HandlerFunc {
	changes := !strings.HasPrefix(route, http.MethodGet+" ")
	checked := func(w http.ResponseWriter, r *http.Request) {
		r, err := admitSupport(r, route)
		if err == nil {
			err = a.authorize(r, rule)
		}
		if err != nil {
			WriteProblem(w, statusOf(err), problemOf(err).Detail)
			return
		}
		if supportViewOf(r.Context()) != nil {
			w = &plainErrors{ResponseWriter: w}
		}
		next(w, r)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if !changes && grantOf(r.Context()).IsFull() {
			next(w, r)
			return
		}
		a.audited(w, r, route, changes, checked)
	}
}

// ForAllProcesses guards a GET route outside the API that shows data of all processes.
func (a *API) ForAllProcesses(route string, next http.Handler) http.Handler {
	return a.guard(route, rule{scopes: read}, next.ServeHTTP)
}

// authorize checks a request against its token. It may add a process to the query.
func (a *API) authorize(r *http.Request, rule rule) error {
	grant := grantOf(r.Context())
	switch {
	case grant.IsFull():
		return nil
	case rule.scopes == nil:
		return forbidden("this route needs a token with full access")
	case !grant.Has(rule.scopes...):
		return forbidden("token %s may not do this: it needs the scope %s", grant.Name, scopeNames(rule.scopes))
	case grant.LimitsTypes() && !rule.checksTypes():
		return coversAllTypes(grant)
	}
	if grant.Limited() {
		if err := a.confiner.confine(r, rule.limit); err != nil {
			return err
		}
	}
	return a.confiner.confineByID(r, rule.limit)
}

// confineByID checks the job, workflow or schedule that the path of a request names.
func (c *confiner) confineByID(r *http.Request, how limit) error {
	grant := grantOf(r.Context())
	if how == byJob {
		return c.checkJobRoute(r)
	}
	if !grant.Limited() && !grant.LimitsTypes() {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if how == byWorkflow {
		return c.checkWorkflow(ctx, r.PathValue("id"))
	}
	if how == bySchedule {
		return c.checkSchedule(ctx, r.Method, r.PathValue("name"))
	}
	return nil
}

func forbidden(format string, args ...any) error {
	return problem(http.StatusForbidden, format, args...)
}
