package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// supportView is what one request with the scope support may see; see support_visible.go.
type supportView struct {
	supportRoute
	payloadPaths, metaPaths [][]string
}

type supportViewKey struct{}

// supportViewOf returns nil for a request with any other scope.
func supportViewOf(ctx context.Context) *supportView {
	view, _ := ctx.Value(supportViewKey{}).(*supportView)
	return view
}

// admitSupport gives a request with the scope support the scope read together with its view, so that it
// never has one without the other. It leaves other requests alone.
func admitSupport(r *http.Request, route string) (*http.Request, error) {
	grant := grantOf(r.Context())
	if !grant.Has(access.Support) {
		return r, nil
	}
	declared, isDeclared := supportRoutes[route]
	if !isDeclared {
		return nil, forbidden("token %s may not do this: the scope support does not include this route", grant.Name)
	}
	view := &supportView{supportRoute: declared}
	for _, field := range jobmatch.ValidFields(slices.Concat(alwaysShown, grant.Show)) {
		if field.IsMeta {
			view.metaPaths = append(view.metaPaths, field.Path())
		} else {
			view.payloadPaths = append(view.payloadPaths, field.Path())
		}
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("the query is invalid: %s", err)
	}
	if query.Has("cause") {
		id, ok := causeOfAlias(query.Get("cause"))
		if !ok {
			return nil, forbidden("token %s may filter only by a cause that this server has listed since its start: list the failures again", grant.Name)
		}
		query.Set("cause", id)
	}
	grant.Scopes = []access.Scope{access.Read}
	r = r.Clone(context.WithValue(WithGrant(r.Context(), grant), supportViewKey{}, view))
	// huma has a parser of its own, which must not find anything else in the query.
	r.URL.RawQuery = query.Encode()
	return r, view.checkQuery(grant.Name, query)
}

func (v *supportView) checkQuery(token string, query url.Values) error {
	for name := range query {
		if !slices.Contains(strings.Fields(v.query), name) {
			return forbidden("token %s has the scope support, which may not use the parameter %q here", token, name)
		}
	}
	// The handlers use the joined text, so that is the one to check.
	where, err := joinWhere(query["where"])
	if err != nil {
		return err
	}
	conditions, _ := jobmatch.ParseWhere(where) // An empty text has none.
	for _, c := range conditions {
		if !v.shows(c.Field) {
			return forbidden("token %s may not filter by %s, because its setting show does not list that field", token, c.Name)
		}
	}
	return nil
}

func (v *supportView) shows(field jobmatch.Field) bool {
	paths := v.payloadPaths
	if field.IsMeta {
		paths = v.metaPaths
	}
	asked := field.Path()
	return slices.ContainsFunc(paths, func(shown []string) bool { return slices.Equal(shown, asked[:min(len(asked), len(shown))]) })
}

// visible returns the part of a reply that may be sent. Without a view, that is all of it.
func (v *supportView) visible(reply any) any {
	if v == nil {
		return reply
	}
	return visibleReply{view: v, whole: reply}
}

type visibleReply struct {
	view  *supportView
	whole any
}

func (r visibleReply) MarshalJSON() ([]byte, error) {
	whole, err := json.Marshal(r.whole)
	if err != nil {
		return nil, err
	}
	return r.view.reply(r.view, whole), nil
}

// applySupportView is the last step of every reply that huma encodes.
func applySupportView(call huma.Context, _ string, body any) (any, error) {
	view := supportViewOf(call.Context())
	if _, isError := body.(error); isError && view != nil { // It has no shape, and plainErrors replaces it.
		return struct{}{}, nil
	}
	return view.visible(body), nil
}

// plainErrors replaces the body of every error, because an error of a store or a decoder can quote a job.
type plainErrors struct {
	http.ResponseWriter
	hasFailed bool
}

func (p *plainErrors) Unwrap() http.ResponseWriter { return p.ResponseWriter }

func (p *plainErrors) WriteHeader(status int) {
	if status < http.StatusBadRequest {
		p.ResponseWriter.WriteHeader(status)
		return
	}
	p.hasFailed = true
	cause := map[int]string{
		http.StatusBadRequest:          "a parameter is invalid",
		http.StatusUnprocessableEntity: "a parameter is invalid, or the feature is not configured",
		http.StatusBadGateway:          "a broker or store has failed",
	}[status]
	WriteProblem(p.ResponseWriter, status, cmp.Or(cause, strings.ToLower(http.StatusText(status)))+"; the scope support does not show the details")
}

func (p *plainErrors) Write(data []byte) (int, error) {
	if p.hasFailed {
		return len(data), nil
	}
	return p.ResponseWriter.Write(data)
}
