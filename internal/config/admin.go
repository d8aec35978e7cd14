package config

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/transport/schema"
)

// DefaultAdminListen is the default of admin.listen.
const DefaultAdminListen = "127.0.0.1:9090"

// shortestSafeToken is the length below which a token gets a warning. The server does not slow down guessing.
const shortestSafeToken = 16

// Admin configures the admin server.
type Admin struct {
	Listen   string
	Token    string // secret
	Tokens   []access.Token
	ReadOnly bool
}

// HasToken reports whether a token is configured. Otherwise the server makes one.
func (a *Admin) HasToken() bool { return a.Token != "" || len(a.Tokens) > 0 }

func adminKey() schema.Key {
	return schema.Key{Name: "admin", Doc: "HTTP server for health checks, metrics, the REST API and the dashboard.", Keys: []schema.Key{
		{Name: "listen", Type: schema.Checked(checkHostPort), Default: DefaultAdminListen, Doc: "Address as host:port."},
		{Name: "token", Type: schema.String(), Secret: true, Doc: "Bearer token with full access. Without `token` and `tokens`, the program makes one for its OS user on this machine."},
		{Name: "tokens", Doc: "Named tokens with limited rights. Each has `token` and `scopes`, and optionally `processes`, `types`, `show` and `user_header`.", Each: &schema.Key{Name: "name", Keys: []schema.Key{
			{Name: "token", Type: schema.String(), Secret: true, Doc: "The bearer token."},
			{Name: "scopes", List: schema.Enum(string(access.Publish), string(access.Read), string(access.Operate), string(access.Signal), string(access.Support)), Doc: "What it may do. operate includes read and signal. support is read without the contents of jobs, and stands alone."},
			{Name: "show", List: schema.NonEmpty(), Doc: "The fields that the scope support may see and filter by, such as payload.orderId or meta.tenantId."},
			{Name: "processes", List: schema.Name(), Doc: "The processes that it may see and change, and the topics that it may publish to. The default is all."},
			{Name: "types", List: schema.NonEmpty(), Doc: "The job types or patterns that it may publish, follow and change. The default is all."},
			{Name: "user_header", Type: schema.NonEmpty(), Doc: "Marks the token of a sign-in proxy. The audit trail takes the user from this header, such as X-Forwarded-Email."},
		}}},
		{Name: "read_only", Type: schema.Bool(), Default: false, Doc: "Reject every request that changes something."},
	}}
}

func (l *loader) loadAdmin() {
	s := l.root.at("admin")
	if !s.exists() {
		return
	}
	admin := &Admin{Listen: get[string](s, "listen"), Token: get[string](s, "token"), ReadOnly: get[bool](s, "read_only")}
	warnOfShortToken(s)
	admin.Tokens = loadTokens(s.at("tokens"), admin.Token)
	_, port, _ := net.SplitHostPort(admin.Listen)
	// Nobody has asked for this server, and a job that is published through it can run any code of the application.
	isUnasked := l.opts.Application != nil && port == "0"
	if isUnasked && !admin.HasToken() && !s.has("read_only") {
		admin.ReadOnly = true
	}
	l.config.Admin = admin
}

func loadTokens(s section, main string) (tokens []access.Token) {
	for _, child := range s.children() {
		token := access.Token{Grant: access.Grant{Name: child.name}, Secret: get[string](child, "token")}
		for _, scope := range getStrings(child, "scopes") {
			token.Scopes = append(token.Scopes, access.Scope(scope))
		}
		if child.has("processes") {
			token.Processes = append([]string{}, getStrings(child, "processes")...)
		}
		if child.has("types") {
			token.Types = append([]string{}, getStrings(child, "types")...)
		}
		token.Show = getStrings(child, "show")
		token.UserHeader = get[string](child, "user_header")
		warnOfShortToken(child)
		tokens = append(tokens, token)
	}
	processes := slices.Concat(s.loader.root.at("processes").childNames(), s.loader.root.at("topics").childNames())
	for _, fault := range access.Check(tokens, main, processes) {
		token := s.child(fault.Token)
		if !token.isInvalid(fault.Key) {
			token.errorf(fault.Key, "%s", fault.Text)
		}
	}
	return tokens
}

// warnOfShortToken checks the key token of a section.
func warnOfShortToken(s section) {
	secret := strings.TrimSpace(get[string](s, "token"))
	if secret != "" && len(secret) < shortestSafeToken {
		s.warnf("token", "has fewer than %d characters, so it can be guessed; use the output of openssl rand -hex 32", shortestSafeToken)
	}
}

func checkHostPort(text string) error {
	_, port, err := net.SplitHostPort(text)
	if err != nil {
		return errors.New("must be host:port, for example 127.0.0.1:9090")
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errors.New("must end in a port from 0 to 65535")
	}
	return nil
}
