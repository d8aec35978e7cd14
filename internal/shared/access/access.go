// Package access describes the tokens of the admin server and their rights.
package access

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// Scope is a group of routes that a token may use.
type Scope string

// The scopes. Operate includes Read and Signal.
const (
	Publish Scope = "publish"
	Read    Scope = "read"
	Operate Scope = "operate"
	Signal  Scope = "signal"
	// Support is Read without the contents of jobs. It is a restriction, so a token has no other scope beside it.
	Support Scope = "support"
)

// Scopes returns the scopes that a token can combine.
func Scopes() []Scope { return []Scope{Publish, Read, Operate, Signal} }

// MainName is the name of the token that has full access.
const MainName = "admin.token"

// Grant holds the rights of a caller. The zero value has none.
type Grant struct {
	// Name is the name of the token. It is empty if the surrounding server authenticates requests.
	Name      string
	Scopes    []Scope
	Processes []string // nil = all
	Types     []string // job types or patterns; nil = all
	// Show has the fields of payloads and meta that the scope Support may see.
	Show []string
	// UserHeader is set for the token of a sign-in proxy, which names its user in that header.
	UserHeader string
}

// Full returns a grant with every right.
func Full(name string) Grant { return Grant{Name: name, Scopes: Scopes()} }

// Has reports whether the grant has one of the scopes.
func (g Grant) Has(scopes ...Scope) bool {
	return slices.ContainsFunc(g.Scopes, func(own Scope) bool {
		isImplied := own == Operate && (slices.Contains(scopes, Read) || slices.Contains(scopes, Signal))
		return slices.Contains(scopes, own) || isImplied
	})
}

// Limited reports whether the grant is for some processes only.
func (g Grant) Limited() bool { return g.Processes != nil }

// Covers reports whether the grant applies to a process.
func (g Grant) Covers(process string) bool {
	return !g.Limited() || slices.Contains(g.Processes, process)
}

// LimitsTypes reports whether the grant is for some job types only.
func (g Grant) LimitsTypes() bool { return g.Types != nil }

// CoversType reports whether the grant applies to a job type.
func (g Grant) CoversType(jobType string) bool {
	return !g.LimitsTypes() || slices.ContainsFunc(g.Types, func(pattern string) bool { return glob.Match(pattern, jobType) })
}

// IsFull reports whether the grant has every right.
func (g Grant) IsFull() bool {
	return g.Has(Publish) && g.Has(Operate) && !g.Limited() && !g.LimitsTypes()
}

// Token is a named secret with its rights.
type Token struct {
	Grant
	Secret string
}

// Fault is a mistake in a token. It never holds a secret.
type Fault struct {
	// Token is the name of the token.
	Token string
	Key   string // token, scopes, processes, types, show, user_header, or empty for the whole token
	Text  string // continues a sentence that starts with the key
}

var (
	headerName = regexp.MustCompile(`^[\w-]*$`)
	// secretHeader matches the headers whose values must stay out of the audit trail.
	secretHeader = regexp.MustCompile(`(?i)(authorization|cookie|token)$`)
)

// Check finds the mistakes in named tokens. main is the secret with full access, if there is one.
// processes are the names that exist; nil allows any.
func Check(tokens []Token, main string, processes []string) (faults []Fault) {
	names, owners := map[string]bool{MainName: true}, map[string]string{strings.TrimSpace(main): MainName}
	for _, token := range tokens {
		add := func(key, format string, args ...any) {
			faults = append(faults, Fault{token.Name, key, fmt.Sprintf(format, args...)})
		}
		if token.Name == "" || names[token.Name] {
			add("", "needs a name of its own")
		}
		names[token.Name] = true

		secret := strings.TrimSpace(token.Secret)
		switch {
		case secret == "":
			add("token", "is empty; set it to a long random text")
		case owners[secret] != "":
			add("token", "is the same as that of %s; give each token its own", owners[secret])
		default:
			owners[secret] = token.Name
		}

		if len(token.Scopes) == 0 {
			add("scopes", "is empty; list some of publish, read, operate and signal, or support")
		}
		for _, scope := range token.Scopes {
			if scope != Support && !slices.Contains(Scopes(), scope) {
				add("scopes", "has the unknown scope %q; the scopes are publish, read, operate, signal and support", scope)
			}
		}

		if token.Has(Support) && token.Has(Scopes()...) {
			add("scopes", "has support and another scope, which would show what support hides; use two tokens")
		}
		if len(token.Show) > 0 && !token.Has(Support) {
			add("show", "applies only to the scope support")
		}
		for _, name := range token.Show {
			_, err := jobmatch.ParseField(name)
			if err != nil {
				add("show", "is invalid: %s", err)
			}
		}
		if token.Limited() && len(token.Processes) == 0 {
			add("processes", "is empty; list some, or leave it out for all processes")
		}
		for _, process := range token.Processes {
			isUnknown := processes != nil && !slices.Contains(processes, process)
			if process == "" || isUnknown {
				add("processes", "names an unknown process %q; the processes are %s", process, strings.Join(processes, ", "))
			}
		}

		if token.LimitsTypes() && (len(token.Types) == 0 || slices.Contains(token.Types, "")) {
			add("types", "is empty or has an empty entry; list some, or leave it out for all job types")
		}
		if !headerName.MatchString(token.UserHeader) || secretHeader.MatchString(token.UserHeader) {
			add("user_header", "must name a header that holds the user and no secret, such as X-Forwarded-Email")
		}
	}
	return faults
}
