package workers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
)

// Tracking is off, because workflows do not need it. A step of type hold runs until it is cancelled.
const workflowConfig = `
transports:
  redis: {url: "REDIS"}
state: {transport: redis}
processes:
  play: {transport: redis, queue: play, handler_timeout: 10m, shutdown_timeout: 10ms}
handlers:
  "php.*": {worker: {command: [php, php/workflow.php], count: 1}}
  "python.*": {worker: {command: [python3, python/workflow.py], count: 1}}
  "node.*": {worker: {command: [node, node/workflow.mjs], count: 1}}
  hold: {exec: {command: [sleep, "600"]}}
admin: {listen: "127.0.0.1:0"}
`

// workflowClient is one library's client of a host that has a worker in each language.
type workflowClient struct {
	*app
	t *testing.T
}

func TestWorkflowsInTheLibraries(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := e2e.NewRedisLab(t, workflowConfig)
	lab.Dir = t.TempDir()
	for _, language := range scaffold.Languages() {
		needProgram(t, language.Program)
		dir, library := filepath.Join(lab.Dir, language.Name), os.DirFS("../../sdk/"+language.Name)
		testenv.Must(t, os.CopyFS(dir, os.DirFS("testdata/"+language.Name)))
		testenv.Must(t, os.CopyFS(filepath.Join(dir, map[string]string{"php": "goconsumer", "node": "node_modules/goconsumer"}[language.Name]), library))
	}
	host := lab.Start(e2e.Stock, nil, "run", "--all")
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)
	for _, language := range scaffold.Languages() {
		for name, test := range map[string]func(workflowClient){
			"StepsInAllLanguagesPassResultsAndAddSteps": workflowClient.testAllLanguages,
			"NeededStepsAreNeverIncomplete":             workflowClient.testLargeNeeds,
			"HandlerErrorsFailTheStep":                  workflowClient.testHandlerErrors,
			"ClientControlsAWorkflow":                   workflowClient.testControl,
			"ASignalApprovesAStep":                      workflowClient.testApproval,
			"ARejectionStartsTheFallback":               workflowClient.testRejection,
			"AHandlerSkipsSteps":                        workflowClient.testSkip,
			"ACheckpointKeepsStepsAndSkips":             workflowClient.testCheckpoint,
			"TheSubmitterGetsAWarning":                  workflowClient.testWarning,
			"AWorkerBehindAWrapperSkipsSteps":           workflowClient.testSkipBehindAWrapper,
			"AWorkerBehindAWrapperRefusesASave":         workflowClient.testSaveBehindAWrapper,
		} {
			t.Run(language.Name+"/"+name, func(t *testing.T) {
				test(workflowClient{&app{language, lab, host, "http://" + host.AdminAddr(), e2e.MadeToken()}, t})
			})
		}
	}
}

// expect calls a client method and checks its value or exception. LANG is the client's language.
func (c workflowClient) expect(method, argument string, wants ...string) {
	c.t.Helper()
	fill := strings.NewReplacer("LANG", c.language.Name, "URL", c.url).Replace
	got := execute(c.t, filepath.Join(c.lab.Dir, c.language.Name), fill(argument), c.language.Program, "workflow"+c.language.Extension, c.url, method)
	for _, want := range wants {
		contains(c.t, got, fill(want))
	}
}

// expectSteps checks parts of the state, needs, result and error of steps.
func (c workflowClient) expectSteps(id string, wants map[string]string) {
	c.t.Helper()
	for name, want := range wants {
		var page model.StepPage
		c.rest(c.t, "GET", "/workflows/"+c.language.Name+id+"/steps?results=true&name="+url.QueryEscape(name), "", &page)
		step := page.Steps[0]
		contains(c.t, fmt.Sprintf("%s: %s %s %s%s", name, step.State, step.Needs, string(step.Result), step.Error), strings.ReplaceAll(want, "LANG", c.language.Name))
	}
}

func (c workflowClient) testAllLanguages() {
	add := func(language, next string) string {
		return fmt.Sprintf(`{"name":"%s","type":"%[1]s.add","payload":[
			{"chain":[{"name":"%[1]s-1","type":"%[2]s.read","payload":{"step":"%[1]s"}},{"name":"%[1]s-2","type":"%[1]s.read","payload":{"step":"%[1]s-1"}}]},
			{"name":"%[1]s-3","type":"%[2]s.repeat","payload":{"times":3}}]}`, language, next)
	}
	c.expect("submit", `{"id":"LANG-all","name":"all","steps":{"chain":[
		{"name":"0","type":"LANG.repeat","payload":{"times":1}},
		{"batch":[]},
		{"batch":[`+add("php", "python")+`,`+add("python", "node")+`,`+add("node", "php")+`]},
		{"batch":[{"name":"end","type":"LANG.collect"},{"name":"far","type":"LANG.read","payload":{"step":"0","url":"URL"}}]}]}}`, `"LANG-all"`)
	c.expect("wait", `{"id":"LANG-all"}`, `"name":"all","state":"succeeded"`, `"total":15`)
	var collected []string
	for _, name := range []string{"node", "php", "python"} {
		collected = append(collected, name+" succeeded 2", name+"-1 succeeded 2", name+"-2 succeeded 2", name+"-3 succeeded 3")
		c.expectSteps("-all", map[string]string{name: "succeeded [0]", name + "-2": `["LANG-all","` + name + `"]`})
	}
	end, err := json.Marshal(collected)
	testenv.Must(c.t, err)
	c.expectSteps("-all", map[string]string{"end": "[php python node] " + string(end), "far": `"x"`})
}

func (c workflowClient) testLargeNeeds() {
	var members, collected []string
	for i := range 7 {
		members = append(members, fmt.Sprintf(`{"name":"%d","type":"LANG.repeat","payload":{"times":1000000}}`, i))
		collected = append(collected, fmt.Sprintf(`"%d succeeded 1000000"`, i))
	}
	c.expect("submit", `{"id":"LANG-large","steps":{"chain":[{"batch":[`+strings.Join(members, ",")+`]},{"batch":[
		{"name":"with","type":"LANG.collect","payload":{"url":"URL"}},{"name":"without","type":"LANG.collect"}]}]}}`, `"LANG-large"`)
	c.expect("wait", `{"id":"LANG-large"}`, "WorkflowFailed: workflow LANG-large ended as failed", "only some of its needed steps")
	c.expectSteps("-large", map[string]string{"with": "[" + strings.Join(collected, ",") + "]"})
	c.expect("steps", `{"id":"LANG-large","needed_by":"with"}`, `["0","1","2","3","4","5","6"]`)
}

func (c workflowClient) testHandlerErrors() {
	c.expect("submit", `{"id":"LANG-errors","steps":{"batch":[
		{"name":"circular","type":"LANG.circular"},
		{"name":"reader","type":"LANG.read","payload":{"step":"circular"},"needs":["circular"],"when":"always"},
		{"name":"cleanup","type":"LANG.collect","needs":["circular"],"when":"failed"},
		{"name":"stranger","type":"LANG.read","payload":{"step":"constructor"}},
		{"name":"adder","type":"LANG.add","payload":[{"name":"added","type":"hold","needs":["nobody"]}]}]}}`, `"LANG-errors"`)
	c.expect("wait", `{"id":"LANG-errors"}`, "WorkflowFailed")
	c.expectSteps("-errors", map[string]string{
		"circular": "encode result", "reader": "step circular has not succeeded: its state is failed", "cleanup": `["circular failed 0"]`,
		"stranger": "does not hold step constructor", "adder": "nobody",
	})
}

func (c workflowClient) testControl() {
	const id, hold = `"id":"LANG/a ?#%+"`, `{"name":"a","type":"hold"}`
	c.expect("submit", `{`+id+`,"steps":{"batch":[`+hold+`,`+hold+`]}}`, "two steps are named a")
	c.expect("submit", `{`+id+`,"steps":{"name":"a","type":"hold","process":"plya"}}`, "ApiError", "plya")
	c.expect("get", `{`+id+`}`, "ApiError")
	for range 2 {
		c.expect("submit", `{`+id+`,"timeout_ms":3600000,"retention_ms":3600000,"steps":`+hold+`}`, `"LANG/a ?#%+"`)
	}
	c.expect("wait", `{`+id+`,"timeout_ms":20}`, "WaitTimeout: workflow LANG/a ?#%+ is still running")
	e2e.Eventually(c.t, patience, "the step runs", func() bool {
		var status model.Status
		c.rest(c.t, "GET", "/workflows/"+url.PathEscape(c.language.Name+"/a ?#%+"), "", &status)
		return status.Counts.Running == 1
	})
	c.expect("add", `{`+id+`,"parent":"a","steps":{"name":"0","type":"hold","when":"always"}}`, "null")
	c.expect("steps", `{`+id+`,"state":"waiting"}`, `["0"]`)
	c.expect("cancel", `{`+id+`,"force":true}`, id)
	c.expect("wait", `{`+id+`}`, "WorkflowFailed", "ended as cancelled")
	c.expect("retry", `{`+id+`}`, `"state":"running"`)
	c.expect("get", `{`+id+`}`, `"total":2`)
	c.expect("cancel", `{`+id+`,"force":true}`, id)
}
