// Package rest implements /api/v1 and the Kue routes as a thin layer over package ops.
// The OpenAPI document is generated from the handlers' types. Package admin authenticates a request,
// and the rule of its route in rules.go decides what its token may do.
package rest

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/wiring"
)

const (
	basePath       = "/api/v1"
	maxBodyBytes   = 1 << 20
	requestTimeout = 20 * time.Second
)

// Options configure an API.
type Options struct {
	Service  *wiring.Service // nil: only the process routes exist
	Host     Host            // nil: the Service's host, if it has one
	Prefix   string          // where the API is mounted, for the OpenAPI document
	ReadOnly func() bool     // reported to clients, not enforced here
	// Logger receives the audit trail if there is no Service.
	Logger *slog.Logger
}

// API is the HTTP handler. It does no work between requests.
type API struct {
	Hosted    *Hosted
	confiner  *confiner
	publisher *publisher
	monitor   *monitor

	opts    Options
	service *wiring.Service
	mux     router
	huma    huma.API
	streams streams
	// waits has the open long polls.
	waits streams
	trail *audit.Trail
	// routes has the patterns of the routes, written like the keys of rules.
	routes  []string
	actions map[string]string // operation ids by route

	jobLists, deadLists, largeBodies slots
	hugeBodies                       slots
	warnNoFlush                      sync.Once
}

// New creates the API.
func New(opts Options) *API {
	a := &API{opts: opts, service: opts.Service, actions: map[string]string{}}
	if opts.Service != nil {
		a.trail = opts.Service.Audit
	} else {
		a.trail = audit.New(opts.Logger, func() *host.Stores { return nil })
	}
	a.Hosted = &Hosted{given: opts.Host, service: a.service}
	a.confiner = &confiner{service: a.service}
	a.publisher = &publisher{service: a.service, confiner: a.confiner, hosted: a.Hosted}
	a.monitor = &monitor{service: a.service, confiner: a.confiner, hosted: a.Hosted}
	a.mux = router{http.NewServeMux(), a}
	a.jobLists = make(slots, maxJobLists)
	a.deadLists = make(slots, maxDeadLists)
	a.largeBodies = make(slots, maxLargeBodies)
	a.hugeBodies = make(slots, maxHugeBodies)
	a.huma = humago.New(a.mux, humaConfig(opts.Prefix))
	a.huma.OpenAPI().OnAddOperation = append(a.huma.OpenAPI().OnAddOperation, a.documentRule)
	a.mux.ServeMux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		WriteProblem(w, http.StatusNotFound, "there is no route "+r.Method+" "+r.URL.Path)
	})
	addProcesses(a)
	if a.service != nil {
		addConfig(a)
		addStats(a)
		addJobs(a)
		addBatch(a)
		addWait(a)
		addReports(a)
		addEvents(a)
		addDeadLetters(a)
		addSchedules(a)
		addHosts(a)
		addHistory(a)
		addFailures(a)
		addBulk(a)
		addLimits(a)
		addBreakers(a)
		addWorkflows(a)
		addAudit(a)
		addKue(a)
	}
	return a
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = a.restoreID(a.limitToOwnProcesses(r))
	if hasLargeBody(r) {
		a.largeBodies.run(w, r, func() { a.mux.ServeHTTP(w, r) })
		return
	}
	a.mux.ServeHTTP(w, r)
}

// limitToOwnProcesses sets no limit in a program that declares no queue, because nothing tells which are its own.
func (a *API) limitToOwnProcesses(r *http.Request) *http.Request {
	if a.service == nil {
		return r
	}
	var own []string
	for _, process := range a.service.Config().Processes {
		own = append(own, process.Name)
	}
	return r.WithContext(access.WithServed(r.Context(), own))
}

func humaConfig(prefix string) huma.Config {
	cfg := huma.DefaultConfig("consumer", "1")
	cfg.OpenAPIPath = basePath + "/openapi"
	cfg.DocsPath = "" // huma's viewer loads scripts from a CDN
	// These two settings keep the $schema member out of responses.
	cfg.SchemasPath = ""
	cfg.CreateHooks = nil
	format := huma.Format{Marshal: marshalBody, Unmarshal: unmarshalBody}
	cfg.Formats = map[string]huma.Format{"application/json": format, "json": format}
	cfg.Transformers = []huma.Transformer{explainProblem, applySupportView}
	cfg.Servers = []*huma.Server{{URL: cmp.Or(prefix, "/")}}
	cfg.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	cfg.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer"}}
	cfg.Security = []map[string][]string{{"token": {}}}
	return cfg
}

// schemaName qualifies the types of workflows and of the audit trail, whose names other packages use too.
func schemaName(t reflect.Type, hint string) string {
	name := huma.DefaultSchemaNamer(t, hint)
	if t.PkgPath() == reflect.TypeFor[audit.Entry]().PkgPath() {
		return "Audit" + name
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.PkgPath() == reflect.TypeFor[model.Status]().PkgPath() {
		return "Workflow" + name
	}
	return name
}

// operation describes a route such as "GET /jobs/{id}".
func operation(route, id, summary string) huma.Operation {
	method, path, _ := strings.Cut(route, " ")
	return huma.Operation{
		Method: method, Path: basePath + path, OperationID: id, Summary: summary,
		MaxBodyBytes: maxBodyBytes, BodyReadTimeout: requestTimeout, RejectUnknownQueryParameters: true,
		Middlewares: huma.Middlewares{func(ctx huma.Context, next func(huma.Context)) {
			limited, cancel := context.WithTimeout(ctx.Context(), requestTimeout)
			defer cancel()
			next(huma.WithContext(ctx, limited))
		}},
	}
}

// untimed lets an operation run for as long as its client waits.
func untimed(op huma.Operation) huma.Operation {
	op.Middlewares = huma.Middlewares{func(ctx huma.Context, next func(huma.Context)) {
		_, w := humago.Unwrap(ctx)
		// If the deadline cannot be removed, the response is lost at worst.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		next(ctx)
	}}
	return op
}

// none is the input of an operation without parameters.
type none struct{}

// register adds an operation. Before fn runs, it describes the input to the audit trail and checks
// it against the token.
func register[In, Out any](a *API, op huma.Operation, fn func(context.Context, *In) (*Out, error)) {
	described := op.Method != http.MethodGet && !rules[op.Method+" "+op.Path].summed
	huma.Register(a.huma, op, func(ctx context.Context, in *In) (*Out, error) {
		err := a.confiner.confineInput(ctx, in)
		if described {
			describeInput(audit.From(ctx), in)
		}
		if err != nil {
			return nil, problemOf(err)
		}
		out, err := fn(ctx, in)
		if err != nil {
			return nil, narrowError(ctx, err)
		}
		return out, nil
	})
}

// handle registers an operation that answers with JSON.
func handle[In, Out any](a *API, op huma.Operation, fn func(context.Context, *In) (Out, error)) {
	register(a, op, func(ctx context.Context, in *In) (*struct{ Body Out }, error) {
		out, err := fn(ctx, in)
		if err != nil {
			return nil, problemOf(err)
		}
		a.confiner.narrowOutput(ctx, &out)
		return &struct{ Body Out }{out}, nil
	})
}

// handleChange registers an operation that answers 204.
func handleChange[In any](a *API, op huma.Operation, fn func(context.Context, *In) error) {
	register(a, op, func(ctx context.Context, in *In) (*none, error) {
		if err := fn(ctx, in); err != nil {
			return nil, problemOf(err)
		}
		return &none{}, nil
	})
}

// handleRaw registers an operation that writes its own response.
func handleRaw[In any](a *API, op huma.Operation, serve func(http.ResponseWriter, *http.Request, *In)) {
	register(a, op, func(_ context.Context, in *In) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(call huma.Context) {
			r, w := humago.Unwrap(call)
			serve(w, r, in)
		}}, nil
	})
}

// page is one page of a listing.
type page[T any] struct {
	Items      []T    `json:"items" nullable:"false"`
	NextCursor string `json:"next_cursor,omitempty" doc:"Absent on the last page."`
}

// Paging holds the parameters of a listing. huma reads only exported embedded types.
type Paging struct {
	Limit  int    `query:"limit" default:"50" minimum:"1" maximum:"1000"`
	Cursor string `query:"cursor" doc:"next_cursor of the previous page."`
}

// list makes a nil slice encode as [] instead of null.
func list[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
