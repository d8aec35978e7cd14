package builtin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const maxBulkResponse = 16 << 20

// HTTPBulk returns a handler for [core.HandleBulk] that posts a JSON array of envelopes. A response
// with the member "results" has one reply per job, in the same order. Any other response counts
// for all jobs, as in [HTTP]. If its status code alone would make dead letters, the jobs are split.
func HTTPBulk(cfg HTTPConfig) func(context.Context, []core.BulkJob[[]byte]) error {
	cfg = cfg.withClient()
	return func(ctx context.Context, jobs []core.BulkJob[[]byte]) error {
		described, err := describeJobs(jobs)
		if err != nil {
			return err
		}
		call := task{jobs: described, bulk: true}
		var body []byte
		response, err := cfg.post(ctx, call.appendJSON(nil), http.Header{"X-Job-Count": {strconv.Itoa(len(jobs))}}, func(r io.Reader) (err error) {
			body, err = io.ReadAll(io.LimitReader(r, maxBulkResponse+1))
			if len(body) > maxBulkResponse {
				return errors.New("it is larger than 16 MiB")
			}
			return err
		})
		if err != nil {
			return err
		}
		if replies, found := findResults(body); replies != nil {
			return resultsOf(described, replies, fmt.Sprintf("HTTP %d", response.StatusCode))
		} else if found && statusOfCode(response.StatusCode) == core.StatusSuccess {
			return fmt.Errorf(`HTTP %d with "results" that are not a valid JSON array`, response.StatusCode)
		}
		reply, _ := readReply(ctx, bytes.NewReader(body)) // the reader cannot fail
		payloads := slicex.Map(described, func(job taskJob) []byte { return job.Payload })
		result := responseResult(response, reply, cfg.Result, payloads...)
		if reply.decides() {
			result = call.endWith(reply, result)
		}
		lastAttempt := call.hasLastAttempt()
		failsLastAttempt := lastAttempt && (response.StatusCode == http.StatusInternalServerError || response.hasCrashed)
		if !reply.hasStatus && (core.ResultOf(result).Status == core.StatusFail || failsLastAttempt) {
			return jobrun.Split(result)
		}
		return result
	}
}

// findResults reads the member "results" of a JSON object, which may follow lines of other text
// such as PHP's warnings. found is also set if it is invalid.
func findResults(body []byte) (replies []json.RawMessage, found bool) {
	if !bytes.Contains(body, []byte(`"results"`)) {
		return nil, false
	}
	body = bytes.TrimSpace(rawjson.TrimBOM(body))
	for _, start := range []int{0, bytes.LastIndex(body, []byte("\n{")) + 1} {
		var members map[string]json.RawMessage
		if json.Unmarshal(body[start:], &members) == nil {
			_ = json.Unmarshal(members["results"], &replies) // stays nil
			return replies, members["results"] != nil
		}
	}
	return nil, true
}

// resultsOf matches replies to jobs. The engine reports a wrong number of them.
func resultsOf(jobs []taskJob, replies []json.RawMessage, source string) error {
	results := make(core.BulkErrors, len(replies))
	if len(replies) != len(jobs) {
		return results
	}
	lines := make([]line, len(jobs))
	for i, raw := range replies {
		for name, value := range rawjson.MemberMap(raw) {
			lines[i].set([]byte(strconv.Quote(name)), value, false)
		}
		if id := lines[i].jobID; id != "" && id != jobs[i].ID {
			return fmt.Errorf("result %d is for job %q, but results must be in the order of the request", i+1, printable(id))
		}
	}
	for i, reply := range lines {
		reply.isObject = true
		if !reply.hasStatus {
			results[i] = fmt.Errorf("%s without a status in the job's result", source)
			continue
		}
		reply.report(jobs[i].ctx)
		reply.reportResult(jobs[i].ctx)
		results[i] = reply.endWith(jobs[i].ctx, reply.outcome(source))
	}
	return results
}
