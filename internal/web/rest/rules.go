package rest

import (
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/shared/access"
)

// rule says who may use a route. Every route other than a GET is audited.
type rule struct {
	scopes []access.Scope // a token needs one of them
	limit  limit
	// action names the route in the audit trail if the route has no operation id.
	action string
	// summed marks a route that applications call often. The audit trail sums up its requests.
	summed bool
}

// limit is the way in which a route is kept to the processes of a token.
type limit int

const (
	unlimitable limit = iota // a token for some processes is refused
	noProcess                // the route has no data of any process
	byName                   // {name} is a process; see also confineInput
	byQuery                  // ?process= is checked, and filled in if the token has one process
	byJob                    // {id} is a job
	byWorkflow               // {id} is a workflow, all of whose steps are checked; see also confineInput
	bySchedule               // {name} is a schedule; see also confineInput
	byInput                  // confineInput or the handler checks the request
	byOutput                 // narrowOutput or the handler filters the response
)

var (
	anyToken   = access.Scopes()
	publish    = []access.Scope{access.Publish}
	read       = []access.Scope{access.Read}
	operate    = []access.Scope{access.Operate}
	signalling = []access.Scope{access.Signal}
	following  = []access.Scope{access.Publish, access.Read} // one job or workflow, by its id
	canceling  = []access.Scope{access.Publish, access.Operate}
)

// rules has the rule of every route. A route that is missing here needs full access, and fails a test.
var rules = map[string]rule{
	"GET /api/v1/info":             {scopes: anyToken, limit: noProcess},
	"GET /api/v1/openapi.json":     {scopes: anyToken, limit: noProcess},
	"GET /api/v1/openapi.yaml":     {scopes: anyToken, limit: noProcess},
	"GET /api/v1/openapi-3.0.json": {scopes: anyToken, limit: noProcess},
	"GET /api/v1/openapi-3.0.yaml": {scopes: anyToken, limit: noProcess},

	"POST /api/v1/jobs":                 {scopes: publish, limit: byInput, summed: true},
	"POST /api/v1/jobs/batch":           {scopes: publish, limit: byInput, summed: true},
	"GET /api/v1/jobs":                  {scopes: read, limit: byQuery},
	"GET /api/v1/job-counts":            {scopes: read, limit: byQuery},
	"GET /api/v1/job-types":             {scopes: read},
	"GET /api/v1/jobs/{id}":             {scopes: following, limit: byJob},
	"GET /api/v1/jobs/{id}/logs":        {scopes: following, limit: byJob},
	"GET /api/v1/jobs/{id}/wait":        {scopes: following, limit: byJob},
	"GET /api/v1/events":                {scopes: following, limit: byOutput}, // publish only with ?job=
	"POST /api/v1/jobs/{id}/cancel":     {scopes: canceling, limit: byJob},
	"POST /api/v1/jobs/{id}/retry":      {scopes: operate, limit: byJob},
	"POST /api/v1/jobs/{id}/reschedule": {scopes: operate, limit: byJob},
	"POST /api/v1/jobs/{id}/edit":       {scopes: operate, limit: byJob},
	"PUT /api/v1/jobs/{id}/state":       {scopes: operate, limit: byJob},
	"PUT /api/v1/jobs/{id}/priority":    {scopes: operate, limit: byJob},
	"DELETE /api/v1/jobs/{id}":          {scopes: operate, limit: byJob},
	"PUT /api/v1/jobs/{id}/progress":    {scopes: operate, limit: byJob, summed: true},
	"POST /api/v1/jobs/{id}/logs":       {scopes: operate, limit: byJob, summed: true},
	"PUT /api/v1/jobs/{id}/result":      {scopes: operate, limit: byJob, summed: true},
	"POST /api/v1/job-actions/retry":    {scopes: operate, limit: byInput},
	"POST /api/v1/job-actions/cancel":   {scopes: operate, limit: byInput},
	"POST /api/v1/job-actions/remove":   {scopes: operate, limit: byInput},
	"POST /api/v1/erase":                {scopes: operate},

	"POST /api/v1/workflows":             {scopes: publish, limit: byInput, summed: true},
	"POST /api/v1/workflows/{id}/steps":  {scopes: publish, limit: byWorkflow, summed: true},
	"GET /api/v1/workflows":              {scopes: read},
	"GET /api/v1/workflows/{id}":         {scopes: following, limit: byWorkflow},
	"GET /api/v1/workflows/{id}/wait":    {scopes: following, limit: byWorkflow},
	"GET /api/v1/workflows/{id}/steps":   {scopes: following, limit: byWorkflow},
	"GET /api/v1/workflows/{id}/graph":   {scopes: following, limit: byWorkflow},
	"POST /api/v1/workflows/{id}/cancel": {scopes: canceling, limit: byWorkflow},
	"POST /api/v1/workflows/{id}/retry":  {scopes: operate, limit: byWorkflow},
	"POST /api/v1/workflows/{id}/signal": {scopes: signalling, limit: byWorkflow},
	"DELETE /api/v1/workflows/{id}":      {scopes: operate, limit: byWorkflow},

	"GET /api/v1/failures":                                   {scopes: read, limit: byQuery},
	"GET /api/v1/processes/{name}/dead-letters":              {scopes: read, limit: byName},
	"GET /api/v1/processes/{name}/dead-letters/{id}":         {scopes: read, limit: byName},
	"POST /api/v1/processes/{name}/dead-letters/replay":      {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/dead-letters/purge":       {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/dead-letters/{id}/replay": {scopes: operate, limit: byName},

	"GET /api/v1/processes":                 {scopes: read, limit: byOutput},
	"GET /api/v1/processes/{name}":          {scopes: read, limit: byName},
	"POST /api/v1/processes/{name}/start":   {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/stop":    {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/restart": {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/pause":   {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/resume":  {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/empty":   {scopes: operate, limit: byName},

	"GET /api/v1/breakers":                         {scopes: read, limit: byOutput},
	"POST /api/v1/processes/{name}/breakers/open":  {scopes: operate, limit: byName},
	"POST /api/v1/processes/{name}/breakers/close": {scopes: operate, limit: byName},

	"PUT /api/v1/processes/{name}/limits":    {scopes: operate, limit: byName},
	"DELETE /api/v1/processes/{name}/limits": {scopes: operate, limit: byName},

	"GET /api/v1/hosts":                                 {scopes: read, limit: byOutput},
	"POST /api/v1/fleet/processes/{name}/pause":         {scopes: operate, limit: byName},
	"POST /api/v1/fleet/processes/{name}/resume":        {scopes: operate, limit: byName},
	"PUT /api/v1/fleet/processes/{name}/concurrency":    {scopes: operate, limit: byName},
	"DELETE /api/v1/fleet/processes/{name}/concurrency": {scopes: operate, limit: byName},

	"GET /api/v1/schedules":                {scopes: read, limit: byQuery},
	"GET /api/v1/schedules/{name}":         {scopes: read, limit: bySchedule},
	"POST /api/v1/schedules":               {scopes: operate, limit: byInput},
	"PUT /api/v1/schedules/{name}":         {scopes: operate, limit: bySchedule},
	"DELETE /api/v1/schedules/{name}":      {scopes: operate, limit: bySchedule},
	"POST /api/v1/schedules/{name}/pause":  {scopes: operate, limit: bySchedule},
	"POST /api/v1/schedules/{name}/resume": {scopes: operate, limit: bySchedule},
	"POST /api/v1/schedules/{name}/run":    {scopes: operate, limit: bySchedule},

	"POST /api/v1/status/silence": {scopes: operate},

	"GET /api/v1/status":       {scopes: read, limit: byOutput},
	"GET /api/v1/stats":        {scopes: read, limit: byOutput},
	"GET /api/v1/stats/stream": {scopes: read, limit: byOutput},
	"GET /api/v1/history":      {scopes: read, limit: byQuery},
	"GET /api/v1/limits":       {scopes: read, limit: byOutput},
	"GET /api/v1/handlers":     {scopes: read, limit: byOutput},
	"GET /api/v1/transports":   {scopes: read, limit: byOutput},
	"GET /api/v1/audit":        {scopes: read},

	"POST /kue/job":                      {scopes: publish, limit: byInput, action: "create-job", summed: true},
	"PUT /kue/job":                       {scopes: publish, limit: byInput, action: "create-job", summed: true},
	"GET /kue/stats":                     {scopes: read},
	"GET /kue/job/types":                 {scopes: read},
	"GET /kue/job/search":                {scopes: read},
	"GET /kue/jobs/{type}/{state}/stats": {scopes: read},
	"GET /kue/jobs/{range...}":           {scopes: read},
	"GET /kue/job/{id}":                  {scopes: following, limit: byInput},
	"GET /kue/job/{id}/log":              {scopes: following, limit: byInput},
	"PUT /kue/job/{id}/state/{state}":    {scopes: operate, limit: byInput, action: "set-job-state"},
	"PUT /kue/job/{id}/priority/{n}":     {scopes: operate, limit: byInput, action: "set-job-priority"},
	"DELETE /kue/job/{id}":               {scopes: operate, limit: byInput, action: "delete-job"},
	"POST /kue/inactive/{id}":            {scopes: operate, limit: byInput, action: "retry-job"},
}

// checksTypes reports whether a route publishes, or is about jobs, workflows or schedules that the request
// names. A token for some job types is refused on all others.
func (r rule) checksTypes() bool {
	return slices.Contains(r.scopes, access.Publish) || slices.Contains([]limit{byJob, byWorkflow, bySchedule, byInput}, r.limit)
}

// scopeNames joins scopes, as in "publish or read".
func scopeNames(scopes []access.Scope) string {
	var names []string
	for _, scope := range scopes {
		names = append(names, string(scope))
	}
	return strings.Join(names, " or ")
}

// documentRule states an operation's rule in the OpenAPI document, and remembers its id for the audit trail.
func (a *API) documentRule(_ *huma.OpenAPI, op *huma.Operation) {
	route := op.Method + " " + op.Path
	a.actions[route] = op.OperationID
	r, ok := rules[route]
	if !ok {
		return
	}
	accepted := slices.DeleteFunc(access.Scopes(), func(scope access.Scope) bool {
		return !access.Grant{Scopes: []access.Scope{scope}}.Has(r.scopes...)
	})
	if supportRoutes[route].reply != nil {
		accepted = append(accepted, access.Support)
	}
	for _, scope := range accepted {
		op.Security = append(op.Security, map[string][]string{"token": {string(scope)}})
	}
	op.Extensions = map[string]any{"x-needs-all-processes": r.limit == unlimitable}
	note := "Scope: " + scopeNames(accepted) + "."
	if r.limit == unlimitable {
		note += " A token for some processes is refused."
	}
	op.Description = strings.TrimSpace(op.Description + " " + note)
}
