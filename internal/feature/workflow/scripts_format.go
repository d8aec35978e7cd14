package workflow

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// number reads a stored number, or 0.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func timeOf(micros string) time.Time {
	if n, err := strconv.ParseFloat(micros, 64); err == nil && n > 0 {
		return time.UnixMicro(int64(n)).UTC()
	}
	return time.Time{}
}

func micros(d time.Duration) string { return strconv.FormatInt(d.Microseconds(), 10) }

// appendEntries adds jobs as the sets of unpublished steps name them: "RUN INDEX REVISION".
func appendEntries(args []string, jobs []jobRef) []string {
	for _, j := range jobs {
		args = append(args, j.run+" "+strconv.Itoa(j.index)+" "+strconv.FormatInt(j.revision, 10))
	}
	return args
}

func parseEntry(entry string) (j jobRef) {
	run, rest, _ := strings.Cut(entry, " ")
	index, revision, _ := strings.Cut(rest, " ")
	j.run = run
	j.index = number(index)
	j.revision, _ = strconv.ParseInt(revision, 10, 64) // a script has written a valid number
	return j
}

// formatDetail returns the argument of lua/events.lua that depends on the kind of an event.
func formatDetail(e event) (detail string) {
	if e.kind == eventSucceeded {
		var indexes []byte
		for _, index := range e.skipped {
			indexes = append(strconv.AppendInt(indexes, int64(index), 10), ',')
		}
		return string(indexes)
	}
	if e.queued == nil {
		return ""
	}
	return micros(max(e.queued.delay, 0)) + " " + strconv.Itoa(max(e.queued.attempt, 0)) + " " + flag(e.queued.abandoned, "keep")
}

// The format versions of a run; see lua/codes.lua.
const (
	plainVersion    = 1
	branchesVersion = 2
	firstVersion    = 3
)

// formatVersion returns the lowest version that has all the steps of an addition.
func (a addition) formatVersion() int {
	version := plainVersion
	for _, s := range a.steps {
		if s.when == WhenFirst {
			return firstVersion
		}
		if s.isSignal() || s.hasFallback || s.when == WhenFallback || s.when == WhenAny {
			version = branchesVersion
		}
	}
	return version
}

// letter is the stored form of a condition.
func (w When) letter() string {
	switch w {
	case WhenFallback:
		return "b"
	case WhenAny:
		return "n"
	case WhenFirst:
		return "i"
	}
	return string(w[:1])
}

func formatPlan(p plan) string {
	return p.when.letter() + "\t" + p.process + "\t" + p.name + "\t" + strconv.Itoa(p.parent) + "\t" + p.jobType
}

func parsePlan(text string) (p plan) {
	parts := strings.SplitN(text, "\t", 5)
	if len(parts) < 5 { // the step is being deleted
		return p
	}
	p = plan{when: WhenSucceeded, process: parts[1], name: parts[2], parent: number(parts[3]), jobType: parts[4]}
	switch parts[0] {
	case "a":
		p.when = WhenAlways
	case "f":
		p.when = WhenFailed
	case "b":
		p.when = WhenFallback
	case "n":
		p.when = WhenAny
	case "i":
		p.when = WhenFirst
	}
	return p
}

// stateLetters are the stored states, in the order of a header's counts.
const stateLetters = "WQBARSDFCKUG"

// stateOf reads the state at the start of a step's record.
func stateOf(record string) StepState {
	if record == "" {
		return ""
	}
	switch record[0] {
	case 'Q', 'B':
		return StepQueued
	case 'A', 'R':
		return StepRunning
	case 'S':
		return StepSucceeded
	case 'D', 'F':
		return StepFailed
	case 'C':
		return StepCancelled
	case 'K', 'U':
		return StepSkipped
	case 'G':
		return StepAwaiting
	}
	return StepWaiting
}

// revisionOf reads the second word of a step's record.
func revisionOf(record string) int64 {
	_, rest, _ := strings.Cut(record, " ")
	word, _, _ := strings.Cut(rest, " ")
	revision, _ := strconv.ParseInt(word, 10, 64) // A script has written a valid number.
	return revision
}

func formatAttempt(a attempt) string {
	millis := func(t time.Time) string { return strconv.FormatInt(max(t.UnixMilli(), 0), 10) }
	return strconv.Itoa(a.number) + "\t" + millis(a.started) + "\t" + millis(a.ended) + "\t" + a.reason + "\t" + a.err
}

func parseAttempt(text string) attempt {
	parts := strings.SplitN(text, "\t", 5)
	if len(parts) < 5 {
		return attempt{}
	}
	return attempt{number: number(parts[0]), started: timeOf(parts[1] + "000"), ended: timeOf(parts[2] + "000"), reason: parts[3], err: parts[4]}
}

// parseLast reads the last attempt of a step, or the wait of a signal step; see lua/waits.lua.
func parseLast(p plan, text string) attempt {
	if !p.isSignal() {
		return parseAttempt(text)
	}
	parts := strings.SplitN(text, "\t", 7)
	if len(parts) < 7 {
		return attempt{}
	}
	return attempt{
		started: timeOf(parts[0] + "000"), ended: timeOf(parts[1] + "000"), due: timeOf(parts[2] + "000"), signalled: timeOf(parts[3] + "000"),
		sender: parts[4], reason: parts[5], err: parts[6],
	}
}

// headerWidth is the number of strings that lua/describe.lua has for one workflow.
const headerWidth = 28

func parseHeader(f []string) (*header, error) {
	run, now, reconciled, timer := f[0], f[1], f[2], f[3]
	id, encoded, state, stopped, stalled := f[4], f[5], State(f[6]), f[7], f[8]
	timeout, created, finished, version := f[9], f[10], f[11], f[12]
	counts, causePlan, causeAttempt, causeRecord := f[13:25], parsePlan(f[25]), f[26], f[27]

	var stored info
	if number(version) < plainVersion || number(version) > firstVersion || json.Unmarshal([]byte(encoded), &stored) != nil {
		return nil, fmt.Errorf("workflow %s has format version %s, but this release reads versions 1 to 3", quote(id), version)
	}
	h := &header{run: run, timeout: timeOf(timeout).Sub(time.Unix(0, 0)), now: timeOf(now), reconciledAt: timeOf(reconciled)}
	h.Status = Status{ID: id, Name: stored.Name, State: state, CreatedAt: timeOf(created), ExpiresAt: timeOf(timer)}
	if state == Running {
		h.Stopping = stopped != ""
		h.StalledProcess = stalled
	} else {
		h.FinishedAt = timeOf(finished)
	}
	h.setTrace(stored.Trace)
	for i, n := range counts {
		h.Counts.add(stateOf(stateLetters[i:]), number(n))
	}
	h.explainFailure(stopped, causePlan.name, stateOf(causeRecord), parseLast(causePlan, causeAttempt))
	return h, nil
}
