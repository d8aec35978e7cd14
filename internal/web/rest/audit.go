package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/shared/access"
)

// userData names the members of request bodies that never enter the audit trail.
var userData = []string{"payload", "meta", "result"}

type auditInput struct {
	Kind audit.Kind `query:"kind" enum:"change,traffic,refused" doc:"Default: all."`
	Text string     `query:"q" doc:"Text in the caller, action, target or outcome, in any case."`
	Paging
}

func addAudit(a *API) {
	handle(a, a.jobLists.limit(operation("GET /audit", "list-audit-entries", "List recent changes and refused tokens, newest first")),
		func(ctx context.Context, in *auditInput) (audit.Page, error) {
			return a.trail.List(ctx, audit.Query{Kind: in.Kind, Text: in.Text, Limit: in.Limit, Cursor: in.Cursor})
		})
}

// Refused records a request that was turned away before it reached a route.
func (a *API) Refused(r *http.Request, reason string) {
	change := a.trail.Begin(audit.KindRefused, callerOf(r), "authenticate")
	change.Describe("route", r.Method+" "+r.URL.Path)
	change.Refuse(reason)
}

// audited serves a request, and records it if it is refused or is meant to change something.
func (a *API) audited(w http.ResponseWriter, r *http.Request, route string, changes bool, serve http.HandlerFunc) {
	change := a.beginChange(r, route)
	response := &observedResponse{ResponseWriter: w}
	// This error is recorded if the handler panics.
	err := errors.New("the server could not answer")
	defer func() {
		switch {
		case response.status == http.StatusForbidden:
			change.Refuse(response.detail())
		case changes:
			change.End(err, r.Context().Err() != nil)
		}
	}()
	serve(response, r.WithContext(audit.With(r.Context(), change)))
	err = response.err()
	isOperator := grantOf(r.Context()).Has(access.Operate) && !rules[route].summed
	if changes && isOperator {
		a.monitor.expireSamples()
	}
}

func (a *API) beginChange(r *http.Request, route string) (change *audit.Change) {
	rule := rules[route]
	caller, action := callerOf(r), cmp.Or(a.actions[route], rule.action, route)
	switch {
	case rule.summed:
		change = a.trail.BeginSummed(caller, action)
	case grantOf(r.Context()).Has(access.Operate):
		change = a.trail.Begin(audit.KindChange, caller, action)
	default: // an application cancels its own work, as often as it likes
		change = a.trail.Begin(audit.KindTraffic, caller, action)
	}
	change.Describe("process", r.URL.Query().Get("process"))
	for segment := range strings.SplitSeq(route, "/") {
		if wildcard, ok := strings.CutPrefix(segment, "{"); ok {
			wildcard = strings.TrimRight(wildcard, ".}")
			change.Describe(targetName(route, wildcard), r.PathValue(wildcard))
		}
	}
	return change
}

// targetName is the name that the command line has for a wildcard of a route.
func targetName(route, wildcard string) string {
	switch {
	case wildcard == "name" && strings.Contains(route, "/processes/{name}"):
		return "process"
	case wildcard == "n":
		return "priority"
	}
	return wildcard
}

// describeInput adds the members of a decoded body to the target of a change. A dry run is no change.
func describeInput(change *audit.Change, input any) {
	body := reflect.Indirect(reflect.ValueOf(input)).FieldByName("Body")
	if change == nil || !body.IsValid() {
		return
	}
	encoded, _ := json.Marshal(body.Interface()) // it was decoded from JSON
	var members map[string]json.RawMessage
	_ = json.Unmarshal(encoded, &members) // an absent body has none
	for name, value := range members {
		if !slices.Contains(userData, name) {
			change.Describe(name, textsOf(value)...)
		}
	}
	if string(members["dry_run"]) == "true" {
		change.Discard()
	}
}

// textsOf returns a JSON value, or the elements of an array, without the quotes of strings.
func textsOf(value json.RawMessage) (texts []string) {
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) != nil {
		elements = []json.RawMessage{value}
	}
	for _, element := range elements {
		var text string
		if json.Unmarshal(element, &text) != nil {
			text = string(element)
		}
		texts = append(texts, text)
	}
	return texts
}

// observedResponse keeps the status of a response, and the body of an error, whose size is limited.
type observedResponse struct {
	http.ResponseWriter
	status  int
	problem bytes.Buffer
}

func (o *observedResponse) Unwrap() http.ResponseWriter { return o.ResponseWriter }

func (o *observedResponse) WriteHeader(status int) {
	o.status = status
	o.ResponseWriter.WriteHeader(status)
}

func (o *observedResponse) Write(data []byte) (int, error) {
	if o.status >= http.StatusBadRequest {
		o.problem.Write(data)
	}
	return o.ResponseWriter.Write(data)
}

func (o *observedResponse) detail() string {
	var problem struct{ Detail string }
	_ = json.Unmarshal(o.problem.Bytes(), &problem) // the status is enough
	return cmp.Or(problem.Detail, http.StatusText(o.status))
}

func (o *observedResponse) err() error {
	switch {
	case o.status < http.StatusBadRequest:
		return nil
	case o.status == http.StatusBadRequest, o.status == http.StatusUnprocessableEntity:
		return errors.New(withoutUserData(o.detail()))
	}
	return errors.New(o.detail())
}

var (
	namesUserData = regexp.MustCompile(`(?i)\b(payload|meta|result|data|where|reject)\b`)
	quotation     = regexp.MustCompile(`"(?:[^"\\]|\\.)*(?:"|$)|'(?:[^'\\]|\\.+?)'`)
)

// withoutUserData returns what the trail may keep of the reason for which a request is invalid. A reason can quote any part
// of the request. One that is about users' data may do so without quotation marks, so only its subject is kept.
func withoutUserData(reason string) string {
	reason = quotation.ReplaceAllString(reason, "…")
	if subject := namesUserData.FindString(reason); subject != "" {
		return strings.ToLower(subject) + " is invalid"
	}
	return reason
}
