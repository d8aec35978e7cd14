package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Scope is a group of routes that a named token may use.
type Scope string

// The scopes.
const (
	// ScopePublish publishes jobs and workflows, and follows or cancels its own by their ids. It lists nothing.
	ScopePublish Scope = "publish"
	// ScopeRead reads everything and changes nothing.
	ScopeRead Scope = "read"
	// ScopeOperate includes ScopeRead, and makes every change other than publishing.
	ScopeOperate Scope = "operate"
	// ScopeSignal approves or rejects the workflow steps that wait for a signal, and reads nothing.
	ScopeSignal Scope = "signal"
	// ScopeSupport is ScopeRead without payloads, meta, results, checkpoints, logs, keys and error texts,
	// apart from Token.Show. It cannot be combined with another scope.
	ScopeSupport Scope = "support"
)

// Token is a bearer token with limited rights.
type Token struct {
	Name      string // identifies its owner in the audit trail
	Secret    string
	Scopes    []Scope
	Processes []string // nil = all
	Types     []string // job types or patterns; nil = all
	// Show has the fields that ScopeSupport may see and filter by, such as "payload.orderId".
	Show []string
	// UserHeader marks the token of a sign-in proxy. The audit trail takes the user from this header,
	// which the proxy must replace in every request.
	UserHeader string
}

// Tokens is a fixed set of named tokens. A nil set is empty.
type Tokens struct{ all []access.Token }

// NewTokens returns a set of copies of tokens. The function that gets the set checks it.
func NewTokens(tokens ...Token) *Tokens {
	set := &Tokens{}
	for _, token := range tokens {
		grant := access.Grant{Name: token.Name, Processes: slices.Clone(token.Processes), Types: slices.Clone(token.Types), Show: slices.Clone(token.Show)}
		grant.UserHeader = token.UserHeader
		for _, scope := range token.Scopes {
			grant.Scopes = append(grant.Scopes, access.Scope(scope))
		}
		set.all = append(set.all, access.Token{Grant: grant, Secret: token.Secret})
	}
	return set
}

func (t *Tokens) list() []access.Token {
	if t == nil {
		return nil
	}
	return t.all
}

// check returns a *core.SetupError for each mistake. Without a service, any process is accepted.
func (t *Tokens) check(main string, service *wiring.Service) error {
	var processes []string
	if service != nil {
		for _, process := range service.Config().Processes {
			processes = append(processes, process.Name)
		}
	}
	var errs []error
	for _, fault := range access.Check(t.list(), main, processes) {
		field := map[string]string{"token": "Secret", "scopes": "Scopes", "processes": "Processes", "types": "Types", "show": "Show", "user_header": "UserHeader"}[fault.Key]
		errs = append(errs, &core.SetupError{Sentence: fmt.Sprintf("admin token %q: %s", fault.Token, strings.TrimSpace(field+" "+fault.Text))})
	}
	return errors.Join(errs...)
}
