package workers

import (
	"fmt"
	"path/filepath"
	"strings"
)

// submitOrder submits a workflow whose step approve awaits its signal at once.
func (c workflowClient) submitOrder(id string) {
	c.t.Helper()
	c.expect("submit", `{`+id+`,"steps":{"chain":[
		{"name":"approve","signal":{"timeout_ms":3600000}},
		{"batch":[{"name":"ship","type":"LANG.needs"},{"name":"decline","type":"LANG.needs","when":"fallback"}]},
		{"name":"close","type":"LANG.repeat","payload":{"times":1},"when":"any"}]}}`, `"LANG-`)
	c.expect("steps", `{`+id+`,"state":"awaiting"}`, `["approve"]`)
}

// The test programs send a result as an integer, and print an error with [ended by|duplicate of].
func (c workflowClient) testApproval() {
	const id = `"id":"LANG-yes"`
	const signal = `{` + id + `,"step":"approve","result":"9007199254740993","sender":"ann"}`
	c.submitOrder(id)
	c.expect("reject", `{`+id+`,"step":"approve","reason":""}`, "a rejection needs a reason")
	c.expect("signal", signal, `"state":"succeeded"`, `"repeated":false`)
	c.expect("wait", `{`+id+`}`, `"state":"succeeded"`)
	c.expect("signal", signal, `"repeated":true`)
	c.expect("reject", `{`+id+`,"step":"approve","reason":"no"}`, "ApiError", "[signal|]")
	c.expectSteps("-yes", map[string]string{
		"ship": `"result":9007199254740993,"sender":"ann via `, "decline": "skipped", "close": "succeeded",
	})
}

func (c workflowClient) testRejection() {
	const id = `"id":"LANG-no"`
	c.submitOrder(id)
	c.expect("reject", `{`+id+`,"step":"approve","reason":"0","sender":"bob"}`, `"state":"failed"`)
	c.expect("signal", `{`+id+`,"step":"approve"}`, "ApiError", "[rejection|]")
	c.expect("wait", `{`+id+`}`, `"state":"succeeded"`)
	c.expectSteps("-no", map[string]string{
		"decline": `"error":"0","reason":"signal_rejected","sender":"bob via `, "ship": "skipped", "close": "succeeded",
	})
}

func (c workflowClient) testSkip() {
	const id = `"id":"LANG-skip"`
	c.expect("submit", `{`+id+`,"steps":{"batch":[{"name":"stranger","type":"LANG.skip","payload":["close"]},{"chain":[
		{"name":"route","type":"LANG.skip","payload":["7","approve"]},
		{"batch":[{"name":"7","type":"hold"},{"name":"approve","signal":{}},{"name":"small","type":"LANG.repeat","payload":{"times":1}}]},
		{"name":"close","type":"LANG.collect","when":"any"}]}]}}`, `"LANG-skip"`)
	c.expect("wait", `{`+id+`}`, "WorkflowFailed", `cannot skip "close"`)
	c.expect("signal", `{`+id+`,"step":"approve"}`, "ApiError", "[skip|]")
	c.expectSteps("-skip", map[string]string{"close": `["7 skipped 0","approve skipped 0","small succeeded 1"]`})
}

// The handler adds a step, skips those of its payload in its first run, saves, and is deferred twice.
func (c workflowClient) testCheckpoint() {
	const steps = `,"steps":{"chain":[{"name":"import","type":"LANG.resume","payload":%s},{"name":"close","type":"LANG.collect"}]}}`
	c.expect("submit", `{"id":"LANG-resume"`+fmt.Sprintf(steps, `[]`), `"LANG-resume"`)
	c.expect("wait", `{"id":"LANG-resume"}`, `"state":"succeeded"`)
	c.expectSteps("-resume", map[string]string{"close": `"part-0 succeeded 1","part-1 succeeded 1","part-2 succeeded 1"]`})

	c.expect("submit", `{"id":"LANG-early"`+fmt.Sprintf(steps, `["close"]`), `"LANG-early"`)
	c.expect("wait", `{"id":"LANG-early"}`, `"state":"succeeded"`)
	c.expectSteps("-early", map[string]string{"close": "skipped", "part-2": "succeeded"})
}

// The worker gets none of the host's variables here, as behind sudo or docker exec.
func (c workflowClient) testSkipBehindAWrapper() {
	job := strings.ReplaceAll(`{"jobId":"1","jobType":"LANG.skip","payload":["b"],"meta":{"workflowStep":"a"},"attempt":1}`, "LANG", c.language.Name)
	reply := execute(c.t, filepath.Join(c.lab.Dir, c.language.Name), job+"\n", c.language.Program, "workflow"+c.language.Extension)
	contains(c.t, reply, `"status":"SUCCESS"`, `"skip":["b"]`)
}

func (c workflowClient) testSaveBehindAWrapper() {
	job := strings.ReplaceAll(`{"jobId":"1","jobType":"LANG.resume","payload":[],"meta":{"workflowStep":"a"},"attempt":1}`, "LANG", c.language.Name)
	reply := execute(c.t, filepath.Join(c.lab.Dir, c.language.Name), job+"\n", c.language.Program, "workflow"+c.language.Extension)
	contains(c.t, reply, `"status":"RETRY"`, "cannot save a checkpoint without CONSUMER_CHECKPOINTS")
}

func (c workflowClient) testWarning() {
	c.expect("submit", `{"id":"LANG-warned","steps":{"chain":[
		{"name":"approve","signal":{}},{"name":"log","type":"hold","when":"always"},{"name":"ship","type":"hold"}]}}`,
		`"LANG-warned"`, `step "ship" runs even after a rejection of "approve"`)
}
