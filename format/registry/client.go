package registry

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

const (
	requestTimeout = 10 * time.Second
	maxRetryAfter  = 30 * time.Second
)

var (
	errNotFound = errors.New("not in the registry")
	errTooLarge = fmt.Errorf("it is larger than %d MiB", maxSourceBytes>>20)
)

// client reads the registry's REST API.
type client struct {
	servers []server
	// current is the index of the server that has answered last.
	current atomic.Int64
	// address names the servers in messages.
	address   string
	header    http.Header
	tokenFile string
	http      *http.Client
}

func newClient(options Options) (*client, *optionProblem) {
	servers, problem := serversOf(options)
	if problem != nil {
		return nil, problem
	}
	addresses := slicex.Map(servers, func(s server) string { return s.address })
	header := cmp.Or(options.Header, &http.Header{}).Clone()
	return &client{
		servers: servers, address: strings.Join(addresses, ", "), header: header, tokenFile: options.TokenFile,
		http: &http.Client{
			// Requests are rare, and an idle connection would outlive a process that a reload replaces.
			Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: options.TLS.Clone(), DisableKeepAlives: true},
			// Credentials go only to the configured address.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// document is the registry's reply: a schema or an error.
type document struct {
	Text       string      `json:"schema"`
	Type       string      `json:"schemaType"` // "" = AVRO
	References []reference `json:"references"`
	ErrorCode  int         `json:"error_code"`
	// Subject starts with ":.CONTEXT:" outside the default context. Older registries leave it out for an id.
	Subject string `json:"subject"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// get fetches one schema. Its error is errNotFound, errTooLarge or an [*outage]. It never holds text of
// the reply, which might repeat the credentials.
func (c *client) get(ctx context.Context, path string) (found document, err error) {
	first := int(c.current.Load())
	for try := range len(c.servers) {
		i := (first + try) % len(c.servers)
		found, err = c.getFrom(ctx, c.servers[i], path)
		if !isOutage(err) {
			c.current.Store(int64(i))
			break
		}
	}
	return found, err
}

func (c *client) getFrom(ctx context.Context, from server, path string) (document, error) {
	response, body, err := c.read(ctx, from, path)
	if err != nil {
		return document{}, c.unreachable(err)
	}
	isOK := response.StatusCode == http.StatusOK
	if isOK && len(body) > maxSourceBytes && bytes.HasPrefix(body, []byte("{")) {
		return document{}, errTooLarge
	}
	var reply document
	err = json.Unmarshal(body, &reply)
	if err != nil {
		return document{}, c.refused(response)
	}
	switch {
	case isOK && reply.Text != "":
		return reply, nil
	case response.StatusCode/100 == 4 && meansNotFound(reply.ErrorCode):
		return document{}, errNotFound
	}
	return document{}, c.refused(response)
}

// meansNotFound recognizes the codes for an unknown subject, version and schema, and an invalid version.
func meansNotFound(code int) bool { return (40401 <= code && code <= 40403) || code == 42202 }

func (c *client) read(ctx context.Context, from server, path string) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from.address+path, nil)
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	maps.Copy(request.Header, c.header)
	authorization := cmp.Or(c.currentToken(), from.authorization)
	if authorization != "" {
		request.Header.Set("Authorization", authorization)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxSourceBytes+1))
	return response, body, err
}

// currentToken returns "" if there is no token file, or if it is being replaced.
func (c *client) currentToken() string {
	if c.tokenFile == "" {
		return ""
	}
	text, err := os.ReadFile(c.tokenFile)
	token := strings.TrimSpace(string(text))
	if err != nil || token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return ""
	}
	return "Bearer " + token
}

// outage says why the registry is unavailable. It wraps [core.ErrDecodeLater].
type outage struct {
	address       string
	reason        string // continues "the registry …"
	retryAfter    time.Duration
	isUnknownPath bool
}

func (o *outage) Error() string {
	return fmt.Sprintf("%v: the schema registry at %s %s", core.ErrDecodeLater, o.address, o.reason)
}

func (o *outage) Unwrap() error { return core.ErrDecodeLater }

func isOutage(err error) bool { return errors.Is(err, core.ErrDecodeLater) }

func (c *client) silent() *outage {
	return &outage{address: c.address, reason: "does not answer in time: check the registry and the network"}
}

func (c *client) unreachable(err error) *outage {
	if errors.Is(err, context.DeadlineExceeded) {
		return c.silent()
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	advice := "check the url and that the registry runs"
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		advice = "check tls.ca and tls.server_name"
	}
	return &outage{address: c.address, reason: fmt.Sprintf("cannot be reached (%v): %s", err, advice)}
}

func (c *client) refused(response *http.Response) *outage {
	status := response.StatusCode
	var advice string
	switch {
	case status == http.StatusUnauthorized:
		advice = "check the username and password, or the token"
	case status == http.StatusForbidden:
		advice = "allow these credentials to read schemas and subjects"
	case status == http.StatusTooManyRequests:
		advice = "wait, or raise its rate limit"
	case status >= 500:
		advice = "check its log"
	case status/100 == 3:
		advice = "set the url to the target of the redirect"
	default:
		advice = "the reply is not that of a Confluent-compatible API; check the url and its path"
	}
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
	return &outage{
		address:       c.address,
		reason:        fmt.Sprintf("answers with status %d: %s", status, advice),
		retryAfter:    min(time.Duration(seconds)*time.Second, maxRetryAfter),
		isUnknownPath: status == http.StatusNotFound,
	}
}
