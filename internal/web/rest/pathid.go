package rest

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// idRoute splits an escaped path at the start of a job or workflow id.
var idRoute = regexp.MustCompile(`^(/api/v1/jobs/|/api/v1/workflows/|/api/v1/processes/[^/]+/dead-letters/|/kue/job/|/kue/inactive/)(.+)$`)

// maxSuffixSegments is the longest part of a route after its id, as in /state/{state}.
const maxSuffixSegments = 2

// router is a ServeMux whose routes take their {id} from restoreID, if that has found one, and
// pass through the guard.
type router struct {
	*http.ServeMux
	api *API
}

// queryID is the context key of an id that came in the query. It cannot be put back into the
// path, because no wildcard matches the id "/".
type queryID struct{}

func (m router) HandleFunc(pattern string, handler func(http.ResponseWriter, *http.Request)) {
	m.api.routes = append(m.api.routes, pattern)
	handler = m.api.guard(pattern, rules[pattern], handler)
	m.ServeMux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if id, ok := r.Context().Value(queryID{}).(string); ok {
			r.SetPathValue("id", id)
		}
		handler(w, r)
	})
}

// restoreID supports ids that a path cannot carry. Clients remove the segments "." and "..", and
// proxies may decode %2F, as nginx does when it strips a prefix. So the segment "-" stands for the
// query parameter id. In a path that matches no route, the extra segments are taken as part of the id.
func (a *API) restoreID(r *http.Request) *http.Request {
	match := idRoute.FindStringSubmatch(r.URL.EscapedPath())
	if match == nil {
		return r
	}
	segments := strings.Split(match[2], "/")
	if query := r.URL.Query(); segments[0] == "-" && query.Get("id") != "" {
		r = r.Clone(context.WithValue(r.Context(), queryID{}, query.Get("id")))
		query.Del("id")
		r.URL.RawQuery = query.Encode()
		return r
	}
	if a.hasRoute(r) {
		return r
	}
	for n := max(len(segments)-maxSuffixSegments, 2); n <= len(segments); n++ {
		if joined := withID(r, match[1], strings.Join(segments[:n], "%2F"), segments[n:]); a.hasRoute(joined) {
			return joined
		}
	}
	return r
}

func (a *API) hasRoute(r *http.Request) bool {
	_, pattern := a.mux.Handler(r)
	return pattern != "/"
}

// withID copies a request with a path made of escaped parts.
func withID(r *http.Request, prefix, id string, suffix []string) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawPath = strings.Join(append([]string{prefix + id}, suffix...), "/")
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // the parts are valid
	return r
}
