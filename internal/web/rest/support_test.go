package rest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/shared/access"
)

func askAsSupport(t *testing.T, api *API, path string) *httptest.ResponseRecorder {
	grant := access.Grant{Name: "desk", Scopes: []access.Scope{access.Support}, Show: []string{"payload.order"}}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequestWithContext(WithGrant(t.Context(), grant), http.MethodGet, path, nil))
	return w
}

func TestSupportAsksOnlyForWhatItMaySee(t *testing.T) {
	api := wholeAPI(t)
	const dead = "/api/v1/processes/x/dead-letters"
	for _, path := range []string{
		"/kue/job/1", "/kue/job/search?q=a", "/api/v1/audit?q=a", dead + "?error=a", dead + "?cause=a", dead + "?where=meta.order=1",
		"/api/v1/jobs?q=a", "/api/v1/jobs?%71=a", "/api/v1/jobs?cause=a", "/api/v1/jobs?where=payload.orders=1",
		"/api/v1/jobs?where=payload.order=1+payload.email=a", "/api/v1/jobs?where=payload.order=1&where=payload.email=a",
		"/api/v1/workflows?where=payload.email=a", "/api/v1/schedules?where=payload.email=a",
	} {
		w := askAsSupport(t, api, path)
		if w.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	w := askAsSupport(t, api, "/api/v1/schedules?where=payload.order.id=1")
	if w.Code != http.StatusOK {
		t.Errorf("a visible field: %d %s", w.Code, w.Body)
	}
	w = askAsSupport(t, api, "/api/v1/schedules/secret")
	if w.Code != http.StatusNotFound || strings.Contains(w.Body.String(), "secret") || !json.Valid(w.Body.Bytes()) {
		t.Errorf("an error: %d %s", w.Code, w.Body)
	}
	for route := range supportRoutes {
		if !slices.Contains(rules[route].scopes, access.Read) {
			t.Errorf("%s is no route of the scope read", route)
		}
	}
}

func TestSupportSeesNoUndeclaredMember(t *testing.T) {
	view := &supportView{payloadPaths: [][]string{{"items", "1", "sku"}, {"n"}, {"user", "absent"}}}
	for given, want := range map[string]string{
		`{"id":"a","text":"x","number":1,"list":["x"],"map":{"x":1}}`:               `{"id":"a","text":"(hidden)"}`,
		`{"type":{"x":1},"progress":"x","attempts":[{"number":1,"error":"x"}]}`:     `{"progress":{},"attempts":[{"number":1,"error":"(hidden)"}]}`,
		`[{"reason":"rate limit"},{"reason":"x"}]`:                                  `[{"reason":"rate limit"},{"reason":"(hidden)"}]`,
		`{"payload":{"items":[1,{"sku":"s","x":1}],"user":{"x":1}},"meta":{"n":1}}`: `{"payload":{"items":{"1":{"sku":"s"}}},"meta":{}}`,
		`{"payload":{"n":12345678901234567890}}`:                                    `{"payload":{"n":12345678901234567890}}`,
	} {
		got := string(jobShape(view, []byte(given)))
		if got != want {
			t.Errorf("%s becomes %s, want %s", given, got, want)
		}
	}
}

func TestSupportTokensAreChecked(t *testing.T) {
	for want, grant := range map[string]access.Grant{
		"use two tokens":            {Name: "a", Scopes: []access.Scope{access.Support, access.Publish}},
		"only to the scope support": {Name: "a", Scopes: read, Show: []string{"meta.a"}},
		"is not a field":            {Name: "a", Scopes: []access.Scope{access.Support}, Show: []string{"payload"}},
	} {
		faults := access.Check([]access.Token{{Grant: grant, Secret: "s"}}, "", nil)
		if len(faults) != 1 || !strings.Contains(faults[0].Text, want) {
			t.Errorf("%+v has the faults %v", grant, faults)
		}
	}
}
