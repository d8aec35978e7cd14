package workflow

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

var invalidDocuments = map[string]string{
	``:                                                        "it is empty",
	`[]`:                                                      "it cannot be a JSON array",
	`{}`:                                                      "steps must be a JSON object",
	`{"steps":[{"type":"t"}]}`:                                "steps must be a JSON object",
	`{"steps":{},"steps":{}}`:                                 "it has steps twice",
	`{"steps":{}}{}`:                                          "text follows",
	`{"steps":{},"timeout":5}`:                                `unknown field "timeout"`,
	`{"steps":{},"timeout_ms":1.5}`:                           "timeout_ms cannot be a JSON number 1.5",
	`{"steps":{},"retention_ms":-1}`:                          "between 0 and 10 years",
	`{"steps":{},"id":".."}`:                                  "URL path segment",
	`{"steps":{},"name":"a\u001b"}`:                           "the name must have",
	"{\"steps\":{},\"id\":\"\xff\"}":                          "not valid UTF-8",
	`{"steps":{"a":null}}`:                                    `step "a": type is required`,
	`{"steps":{"":{"type":"t"}}}`:                             `step "": its name must have`,
	`{"steps":{"a\tb":{"type":"t"}}}`:                         `step "a\tb": its name must have`,
	`{"steps":{"a":{"type":"other"}}}`:                        `step "a": process is required`,
	`{"steps":{"a":{"type":"t","need":[]}}}`:                  `step "a": unknown field "need"`,
	`{"steps":{"a":{"type":"t","needs":[1]}}}`:                `step "a": needs must be a list`,
	`{"steps":{"a":{"type":"t","meta":"b"}}}`:                 `step "a": meta cannot be a JSON string`,
	`{"steps":{"a":{"type":"t","needs":"b"}}}`:                `step "a": needs must be a list`,
	`{"steps":{"a":{"type":"t","process":"pp"}}}`:             `step "a": no process is named "pp"`,
	`{"steps":{"a":{"type":"t","when":"never"}}}`:             `step "a": when must be`,
	`{"steps":{"a":{"type":"t","payload":7}}}`:                `step "a": job "t": payload must be`,
	`{"steps":{"a":{"type":"t","priority":-10}}}`:             `step "a": process p has priority: none`,
	`{"steps":{"a":{"type":"t","meta":{"debounceKey":"k"}}}}`: `step "a": a workflow step cannot be unique`,
	`{"steps":{"a":{"type":"t"},"a":{"type":"t"}}}`:           `step "a": another step has the same name`,
	`{"steps":{"fetch":{"type":"t"},"b":{"type":"t","needs":["fetc"]}}}`:                                       `step "b": it needs "fetc", but no step has that name (did you mean "fetch"?)`,
	`{"steps":{"c":{"type":"t","needs":["a"]},"a":{"type":"t","needs":["b"]},"b":{"type":"t","needs":["a"]}}}`: `step "a": its needs form a cycle: "a" needs "b" needs "a"`,
	`{"steps":{"ok":{"type":"t"},"a":{"type":"t","payload":["` + strings.Repeat("x", 1900) + `"]}}}`:           `step "a": job is`,
}

func submitDocument(t *testing.T, w *Workflows, document string) (id string, err error) {
	d, err := w.Submitter.Parse([]byte(document))
	if err == nil {
		id, _, err = w.Submitter.Submit(t.Context(), d)
	}
	if err != nil && !errors.Is(err, host.ErrInvalid) && !errors.Is(err, host.ErrUnknownProcess) && !errors.Is(err, core.ErrTooLarge) {
		t.Errorf("%.80s: %v has no class", document, err)
	}
	return id, err
}

func TestInvalidDocumentsChangeNothing(t *testing.T) {
	t.Parallel()
	memory := sim.NewStore()
	w, broker := open(t, memory)
	for document, want := range invalidDocuments {
		if _, err := submitDocument(t, w, document); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %s", document, err, want)
		}
	}
	steps := make([]Step, model.MaxSteps+1)
	for i := range steps {
		steps[i].Name = strconv.Itoa(i)
	}
	if _, _, err := w.Submitter.Submit(t.Context(), Definition{Steps: steps}); err == nil || err.Error() != `step "200000": a workflow has at most 200000 steps` {
		t.Errorf("got %v", err)
	}
	if len(memory.Snapshot()) > 0 || broker.Held("p").Waiting() > 0 {
		t.Errorf("stored %v and published %v", memory.Snapshot(), broker.Held("p").IDs())
	}
}

const validDocument = `{"id":"a/b é","timeout_ms":3.6e6,"steps":{
	"z":{"type":"t","payload":{"n":9007199254740993, "html":"<&>"},"meta":[],"max_attempts":2.0},"a":{"type":"t","priority":"Normal"},"m":{"type":"t","needs":["a","a"]}}}`

func TestDocumentKeepsOrderAndBytes(t *testing.T) {
	t.Parallel()
	w, broker := open(t, state.NewMemoryBackend())
	_, err := submitDocument(t, w, validDocument)
	testenv.Must(t, err)
	ready := broker.Held("p").Ready
	if len(ready) != 2 {
		t.Fatalf("published %q", ready)
	}
	job, err := core.Decode(ready[0])
	testenv.Must(t, err)
	if string(job.Payload) != `{"n":9007199254740993, "html":"<&>"}` || job.MaxAttempts != 2 || job.Meta.String(idMember) != "a/b é" || !isStep(job) {
		t.Errorf("published %s", ready[0])
	}
}

func FuzzSubmittedDocumentsAreStoredWhole(f *testing.F) {
	f.Add(validDocument)
	for document := range invalidDocuments {
		f.Add(document)
	}
	f.Fuzz(func(t *testing.T, document string) {
		w, _ := open(t, state.NewMemoryBackend())
		id, err := submitDocument(t, w, document)
		if err != nil {
			return
		}
		d, _ := w.Submitter.Parse([]byte(document))
		for _, step := range d.Steps {
			page, err := w.Read.Steps(t.Context(), id, model.StepQuery{Name: step.Name})
			testenv.Must(t, err)
			if got := page.Steps[0]; got.Type != step.Job.Type || got.NeedCount != len(slices.Compact(slices.Sorted(slices.Values(step.Needs)))) {
				t.Errorf("got %+v for %+v", got, step)
			}
		}
	})
}

func FuzzRangesKeepTheirIndexes(f *testing.F) {
	f.Add([]byte{0, 0, 3, 0, 200})
	f.Fuzz(func(t *testing.T, gaps []byte) {
		var indexes []int
		last := 0
		for _, gap := range gaps[:min(len(gaps), 500)] {
			last += int(gap) + 1
			indexes = append(indexes, last)
		}
		if got := slices.Collect(model.IndexesOf(model.FormatRanges(indexes))); !slices.Equal(got, indexes) {
			t.Errorf("got %v, want %v", got, indexes)
		}
	})
}
