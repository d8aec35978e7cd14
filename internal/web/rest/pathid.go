package rest

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// idRoute splits an escaped path at the start of a job or workflow id.
var idRoute = regexp.MustCompile(`^(/api/v1/jobs/|/api/v1/workflows/|/api/v1/processes/[^/]+/dead-letters/|/kue/job/|/kue/inactive/)(.+)$`)

// maxSuffixSegments is the longest part of a route after its id, as in /state/{state}.
const maxSuffixSegments = 2

// restoreID supports proxies that decode %2F, as nginx does when it strips a prefix. The
// segment "-" stands for the query parameter id, which such a proxy leaves alone. In a path
// that matches no route, the extra segments are taken as part of the id.
func (a *API) restoreID(r *http.Request) *http.Request {
	match := idRoute.FindStringSubmatch(r.URL.EscapedPath())
	if match == nil {
		return r
	}
	segments := strings.Split(match[2], "/")
	if query := r.URL.Query(); segments[0] == "-" && query.Get("id") != "" {
		r = withID(r, match[1], strings.ReplaceAll(url.PathEscape(query.Get("id")), ".", "%2E"), segments[1:])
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
