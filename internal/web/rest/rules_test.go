package rest

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/wiring"
)

func wholeAPI(t *testing.T) *API {
	log := slog.New(slog.DiscardHandler)
	service, err := wiring.Open(&config.Config{}, wiring.Options{Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.Close)
	return New(Options{Service: service, Logger: log, ReadOnly: func() bool { return false }})
}

func TestEveryRouteHasARule(t *testing.T) {
	api := wholeAPI(t)
	for _, route := range api.routes {
		r, changes := rules[route], !strings.HasPrefix(route, "GET ")
		switch {
		case r.scopes == nil:
			t.Errorf("%s declares no scope. Add a line such as\n\t%q: {scopes: operate, limit: byName},\n"+
				"to rules in internal/web/rest/rules.go. Leave out limit if the route cannot be kept to some processes.", route, route)
		case changes && slices.Contains(r.scopes, access.Read):
			t.Errorf("%s changes something, so the scope read must not allow it", route)
		case changes && api.actions[route] == "" && r.action == "":
			t.Errorf("%s has no operation id. Give its rule an action, which names it in the audit trail.", route)
		}
	}
	for route := range rules {
		if !slices.Contains(api.routes, route) {
			t.Errorf("rules has %s, which is not a route", route)
		}
	}
}

// This covers the routes that the OpenAPI document lacks too.
func TestRoutesRefuseWhatTheirRuleDoesNotAllow(t *testing.T) {
	api := wholeAPI(t)
	grants := []access.Grant{{}, {Name: "some", Scopes: access.Scopes(), Processes: []string{"x"}}}
	for _, scope := range access.Scopes() {
		grants = append(grants, access.Grant{Name: string(scope), Scopes: []access.Scope{scope}})
	}
	for _, route := range api.routes {
		method, path, _ := strings.Cut(strings.NewReplacer("{name}", "x", "{range...}", "0..1", "{", "", "}", "").Replace(route), " ")
		if path == basePath+"/events" {
			path += "?job=a"
		}
		for _, grant := range grants {
			allowed := grant.Has(rules[route].scopes...) && (!grant.Limited() || rules[route].limit != unlimitable)
			if allowed && strings.HasSuffix(path, "/stream") {
				method = http.MethodHead
			}
			w := httptest.NewRecorder()
			api.ServeHTTP(w, httptest.NewRequestWithContext(WithGrant(t.Context(), grant), method, path, nil))
			if allowed == (w.Code == http.StatusForbidden) {
				t.Errorf("%s with %+v: %d %s", route, grant, w.Code, w.Body)
			}
		}
	}
}

func TestRouteWithoutARuleNeedsFullAccess(t *testing.T) {
	api := wholeAPI(t)
	api.mux.HandleFunc("GET /new", func(http.ResponseWriter, *http.Request) {})
	for want, grant := range map[int]access.Grant{200: access.Full("a"), 403: {Name: "b", Scopes: []access.Scope{access.Operate}}} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequestWithContext(WithGrant(t.Context(), grant), "GET", "/new", nil))
		if w.Code != want {
			t.Errorf("%+v: got %d, want %d", grant, w.Code, want)
		}
	}
}
