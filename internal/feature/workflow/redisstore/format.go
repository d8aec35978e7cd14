package redisstore

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

func timeOf(micros string) time.Time {
	if n, err := strconv.ParseFloat(micros, 64); err == nil && n > 0 {
		return time.UnixMicro(int64(n)).UTC()
	}
	return time.Time{}
}

// appendEntries adds jobs as the sets of unpublished steps name them: "RUN INDEX REVISION".
func appendEntries(args []string, jobs []model.JobRef) []string {
	for _, j := range jobs {
		args = append(args, j.Run+" "+strconv.Itoa(j.Index)+" "+strconv.FormatInt(j.Revision, 10))
	}
	return args
}

func parseEntry(entry string) (j model.JobRef) {
	run, rest, _ := strings.Cut(entry, " ")
	index, revision, _ := strings.Cut(rest, " ")
	j.Run = run
	j.Index = model.Number(index)
	j.Revision, _ = strconv.ParseInt(revision, 10, 64) // a script has written a valid number
	return j
}

// formatDetail returns the argument of lua/events.lua that depends on the kind of an event.
func formatDetail(e model.Event) (detail string) {
	if e.Kind == model.EventSucceeded {
		var indexes []byte
		for _, index := range e.Skipped {
			indexes = append(strconv.AppendInt(indexes, int64(index), 10), ',')
		}
		return string(indexes)
	}
	if e.Queued == nil {
		return ""
	}
	return model.Micros(max(e.Queued.Delay, 0)) + " " + strconv.Itoa(max(e.Queued.Attempt, 0)) + " " + model.Flag(e.Queued.Abandoned, "keep")
}

// formatVersion is that of lua/codes.lua.
const formatVersion = 3

// letterOf is the stored form of a condition.
func letterOf(w model.When) string {
	switch w {
	case model.WhenFallback:
		return "b"
	case model.WhenAny:
		return "n"
	case model.WhenFirst:
		return "i"
	}
	return string(w[:1])
}

func formatPlan(p model.Plan) string {
	return letterOf(p.When) + "\t" + p.Process + "\t" + p.Name + "\t" + strconv.Itoa(p.Parent) + "\t" + p.JobType
}

// ParsePlan returns the zero Plan for a step that is being deleted.
func ParsePlan(text string) (p model.Plan) {
	parts := strings.SplitN(text, "\t", 5)
	if len(parts) < 5 { // the step is being deleted
		return p
	}
	p = model.Plan{When: model.WhenSucceeded, Process: parts[1], Name: parts[2], Parent: model.Number(parts[3]), JobType: parts[4]}
	for _, when := range []model.When{model.WhenAlways, model.WhenFailed, model.WhenFallback, model.WhenAny, model.WhenFirst} {
		if letterOf(when) == parts[0] {
			p.When = when
		}
	}
	return p
}

// stateLetters are the stored states, in the order of a header's counts.
const stateLetters = "WQBARSDFCKUG"

// StateOf reads the state at the start of a step's record.
func StateOf(record string) model.StepState {
	if record == "" {
		return ""
	}
	switch record[0] {
	case 'Q', 'B':
		return model.StepQueued
	case 'A', 'R':
		return model.StepRunning
	case 'S':
		return model.StepSucceeded
	case 'D', 'F':
		return model.StepFailed
	case 'C':
		return model.StepCancelled
	case 'K', 'U':
		return model.StepSkipped
	case 'G':
		return model.StepAwaiting
	}
	return model.StepWaiting
}

// revisionOf reads the second word of a step's record.
func revisionOf(record string) int64 {
	_, rest, _ := strings.Cut(record, " ")
	word, _, _ := strings.Cut(rest, " ")
	revision, _ := strconv.ParseInt(word, 10, 64) // A script has written a valid number.
	return revision
}

func formatAttempt(a model.Attempt) string {
	millis := func(t time.Time) string { return strconv.FormatInt(max(t.UnixMilli(), 0), 10) }
	return strconv.Itoa(a.Number) + "\t" + millis(a.Started) + "\t" + millis(a.Ended) + "\t" + a.Reason + "\t" + a.Err
}

// ParseAttempt returns the zero Attempt for a step that has not run.
func ParseAttempt(text string) model.Attempt {
	parts := strings.SplitN(text, "\t", 5)
	if len(parts) < 5 {
		return model.Attempt{}
	}
	return model.Attempt{Number: model.Number(parts[0]), Started: timeOf(parts[1] + "000"), Ended: timeOf(parts[2] + "000"), Reason: parts[3], Err: parts[4]}
}

// parseLast reads the last attempt of a step, or the wait of a signal step; see lua/waits.lua.
func parseLast(p model.Plan, text string) model.Attempt {
	if !p.IsSignal() {
		return ParseAttempt(text)
	}
	parts := strings.SplitN(text, "\t", 7)
	if len(parts) < 7 {
		return model.Attempt{}
	}
	return model.Attempt{
		Started: timeOf(parts[0] + "000"), Ended: timeOf(parts[1] + "000"), Due: timeOf(parts[2] + "000"), Signalled: timeOf(parts[3] + "000"),
		Sender: parts[4], Reason: parts[5], Err: parts[6],
	}
}

// headerWidth is the number of strings that lua/describe.lua has for one workflow.
const headerWidth = 28

func parseHeader(f []string) (*model.Header, error) {
	run, now, reconciled, timer := f[0], f[1], f[2], f[3]
	id, encoded, state, stopped, stalled := f[4], f[5], model.State(f[6]), f[7], f[8]
	timeout, created, finished, version := f[9], f[10], f[11], f[12]
	counts, causePlan, causeAttempt, causeRecord := f[13:25], ParsePlan(f[25]), f[26], f[27]

	var stored model.Info
	if model.Number(version) < 1 || model.Number(version) > formatVersion || json.Unmarshal([]byte(encoded), &stored) != nil {
		return nil, fmt.Errorf("workflow %s has format version %s, but this release reads versions 1 to 3", model.Quote(id), version)
	}
	h := &model.Header{Run: run, Timeout: timeOf(timeout).Sub(time.Unix(0, 0)), Now: timeOf(now), ReconciledAt: timeOf(reconciled)}
	h.Status = model.Status{ID: id, Name: stored.Name, State: state, CreatedAt: timeOf(created), ExpiresAt: timeOf(timer)}
	if state == model.Running {
		h.Stopping = stopped != ""
		h.StalledProcess = stalled
	} else {
		h.FinishedAt = timeOf(finished)
	}
	h.SetTrace(stored.Trace)
	for i, n := range counts {
		model.AddCount(&h.Counts, StateOf(stateLetters[i:]), model.Number(n))
	}
	h.ExplainFailure(stopped, causePlan.Name, StateOf(causeRecord), parseLast(causePlan, causeAttempt))
	return h, nil
}
