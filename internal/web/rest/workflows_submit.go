package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"mime"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// maxDefinitionBytes holds 100,000 steps of 300 bytes.
const maxDefinitionBytes = 32 << 20

// A definition is not decoded by huma, whose maps would lose the order of the steps and hide
// a repeated name.
type submitInput struct {
	RawBody []byte `contentType:"application/json"`
}

type submitOutput struct {
	Status int
	Body   submittedWorkflow
}

type submittedWorkflow struct {
	ID       string   `json:"id"`
	Created  bool     `json:"created" doc:"False if the id was stored before. Nothing has changed then."`
	Warnings []string `json:"warnings,omitempty" doc:"Likely mistakes in the graph, which runs all the same."`
}

type addStepsInput struct {
	WorkflowPath
	RawBody []byte `contentType:"application/json"`
}

type addedSteps struct {
	Parent string          `json:"parent" doc:"The running step that adds them."`
	Steps  json.RawMessage `json:"steps"`
}

func addWorkflowDefinitions(a *API, handlers *workflowHandlers) {
	submit := definitionOperation("POST /workflows", "submit-workflow", "Submit a workflow")
	submit.DefaultStatus = http.StatusCreated
	register(a, submit, handlers.submitWorkflow)
	documented := a.documentDefinition(submit, reflect.TypeFor[workflow.Document]())
	documented.Responses["200"] = &huma.Response{Description: "The id was stored before", Content: documented.Responses["201"].Content}

	add := definitionOperation("POST /workflows/{id}/steps", "add-workflow-steps", "Add steps on behalf of a running step")
	onWorkflows(a, add, handlers.addSteps)
	a.documentDefinition(add, reflect.TypeFor[addedSteps]())
}

// definitionOperation describes a route whose body has steps.
func definitionOperation(route, id, summary string) huma.Operation {
	op := untimed(operation(route, id, summary))
	op.MaxBodyBytes = maxDefinitionBytes
	op.SkipValidateBody = true
	op.Middlewares = append(op.Middlewares, requireJSON)
	return op
}

// requireJSON checks the content type as huma does for the bodies that it decodes.
func requireJSON(call huma.Context, next func(huma.Context)) {
	header := call.Header("Content-Type")
	if kind, _, _ := mime.ParseMediaType(header); header != "" && kind != "application/json" && !strings.HasSuffix(kind, "+json") {
		_, w := humago.Unwrap(call)
		WriteProblem(w, http.StatusUnsupportedMediaType, "the content type must be application/json, not "+header)
		return
	}
	next(call)
}

// documentDefinition gives the raw body of a registered operation its schema.
func (a *API) documentDefinition(op huma.Operation, body reflect.Type) *huma.Operation {
	document := a.huma.OpenAPI()
	schemas := document.Components.Schemas
	schemas.Schema(body, false, "").Properties["steps"] = &huma.Schema{
		Type: huma.TypeObject, Description: "The steps by name.",
		AdditionalProperties: schemas.Schema(reflect.TypeFor[workflow.StepDocument](), true, ""),
	}
	documented := document.Paths[op.Path].Post
	documented.RequestBody.Content["application/json"].Schema = schemas.Schema(body, true, "")
	return documented
}

func (h *workflowHandlers) submitWorkflow(ctx context.Context, in *submitInput) (*submitOutput, error) {
	workflows, err := h.service.Workflows.Ready()
	if err != nil {
		return nil, problemOf(err)
	}
	definition, err := workflows.Submitter.Parse(in.RawBody)
	if err == nil {
		err = h.confiner.checkSteps(ctx, definition.Steps)
	}
	if err != nil {
		return nil, problemOf(err)
	}
	id, created, err := workflows.Submitter.Submit(ctx, definition)
	audit.From(ctx).Describe("id", id)
	switch {
	case err != nil && statusOf(err) == http.StatusBadGateway && id != "":
		p := problem(http.StatusBadGateway, "workflow %q may be stored, so submit it again with this id: %s", id, err)
		p.Errors = []*huma.ErrorDetail{{Location: "body.id", Message: "submit again with the id in value", Value: id}}
		return nil, p
	case err != nil:
		return nil, problemOf(err)
	}
	submitted := submittedWorkflow{ID: id, Created: created, Warnings: workflow.Warnings(definition.Steps)}
	if created {
		return &submitOutput{http.StatusCreated, submitted}, nil
	}
	audit.From(ctx).Count(0)
	if err := h.confiner.checkWorkflow(ctx, id); err != nil && statusOf(err) == http.StatusNotFound {
		return nil, problem(http.StatusConflict, "the workflow id %q is taken: choose another", id)
	}
	return &submitOutput{http.StatusOK, submitted}, nil
}

func (h *workflowHandlers) addSteps(ctx context.Context, w *workflow.Workflows, in *addStepsInput) (model.Status, error) {
	body, err := decodeAddedSteps(in.RawBody)
	if err != nil {
		return model.Status{}, err
	}
	steps, err := w.Submitter.ParseSteps(body.Steps)
	if err == nil {
		err = h.confiner.checkSteps(ctx, steps)
	}
	if err == nil {
		err = w.Submitter.Add(ctx, in.ID, body.Parent, steps)
	}
	if err != nil {
		return model.Status{}, err
	}
	return w.Read.Get(ctx, in.ID)
}

// decodeAddedSteps refuses unknown members, and repeated ones, which would drop steps.
func decodeAddedSteps(data []byte) (body addedSteps, err error) {
	if !json.Valid(data) {
		return body, badRequest("the body is not valid JSON: %s", json.Unmarshal(data, new(json.RawMessage)))
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	if opening, _ := decoder.Token(); opening != json.Delim('{') { // the text is valid
		return body, badRequest("the body must be an object with parent and steps")
	}
	unread := map[json.Token]any{"parent": &body.Parent, "steps": &body.Steps}
	for decoder.More() {
		name, _ := decoder.Token()
		target, ok := unread[name]
		if !ok {
			return body, badRequest("the member %q is unknown or repeated: the body has parent and steps", name)
		}
		delete(unread, name)
		if decoder.Decode(target) != nil {
			return body, badRequest("parent must be a string")
		}
	}
	if body.Parent == "" || body.Steps == nil {
		return body, badRequest("parent and steps are required")
	}
	return body, nil
}
