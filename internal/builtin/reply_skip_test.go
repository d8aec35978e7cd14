package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// notedStep keeps what a reply asks of its step.
type notedStep struct {
	added   json.RawMessage
	skipped []string
	failure error
	// beforeSave has the steps that were added at once.
	beforeSave json.RawMessage
}

func (*notedStep) Describe(_ context.Context, job *core.Job) (*core.Job, error) { return job, nil }
func (s *notedStep) AddOnSuccess(steps json.RawMessage)                         { s.added = steps }
func (s *notedStep) SkipOnSuccess(names []string)                               { s.skipped = names }
func (s *notedStep) FailOnSuccess(cause error)                                  { s.failure = cause }

func (s *notedStep) BeforeCheckpoint(_ context.Context, steps json.RawMessage, skips []string) ([]string, error) {
	s.beforeSave = steps
	return skips, s.failure
}

func (s *notedStep) String() string {
	if s.failure != nil {
		return s.failure.Error()
	}
	return fmt.Sprintf("%s%q", string(s.added), s.skipped)
}

func stepAfter(ctx context.Context, output string) *notedStep {
	step := &notedStep{}
	_, _ = readReply(context.WithValue(ctx, stepctx.Key{}, step), strings.NewReader(output)) // the reader cannot fail
	return step
}

func TestAReplySkipsSteps(t *testing.T) {
	t.Parallel()
	const malformed = `the "skip" of a reply must be a JSON array of step names`
	tooLarge := `{"status":"SUCCESS","skip":["` + strings.Repeat("x", maxMember) + `"]}`
	for output, want := range map[string]string{
		`{"status":"SUCCESS","skip":["a","\u00fc"]}`:                    `["a" "ü"]`,
		"{\n \"Skip\" :\n [\n  \"a\"\n ],\n \"status\": \"success\"\n}": `["a"]`,
		`{"status":"SUCCESS","steps":{"a":{}},"skip":["a"]}`:            `{"a":{}}["a"]`,
		`{"status":"SUCCESS","skip":[]}`:                                "[]",
		`{"status":"SUCCESS","skip":null}`:                              "[]",
		`{"status":"success","skip":20,"limit":10}`:                     "[]",
		`{"status":"success","skip":false}`:                             "[]",
		`{"status":"success","result":{"skip":["a"]}}`:                  "[]",
		`{"imported":3,"skip":["row 7"]}`:                               "[]",
		`{"status":"ok","skip":{"rows":2}}`:                             "[]",
		`{"status":"SUCCESS","skip":"a"}`:                               malformed,
		`{"status":"SUCCESS","skip":{"1":"a"}}`:                         malformed,
		`{"status":"SUCCESS","skip":["a",7]}`:                           malformed,
		tooLarge:                                                        `the "skip" of a reply must have less than 1 MiB`,
	} {
		got := stepAfter(t.Context(), output).String()
		if got != want {
			t.Errorf("%.80s gives %s, want %s", output, got, want)
		}
	}
}

func TestAReplyAddsItsStepsBeforeItSaves(t *testing.T) {
	t.Parallel()
	const reply = `{"status":"RETRY","continue":true,"checkpoint":1,"steps":{"a":{}}}`
	for failure, want := range map[error]string{nil: "1", core.ErrUnavailable: ""} {
		step := &notedStep{failure: failure}
		ctx := core.WithForegroundCheckpoint(context.WithValue(t.Context(), stepctx.Key{}, step), core.Checkpoint{})
		last, _ := readReply(ctx, strings.NewReader(reply))
		err := last.endWith(ctx, nil)
		saved := string(currentCheckpoint(ctx))
		if string(step.beforeSave) != `{"a":{}}` || saved != want || !errors.Is(err, cmp.Or(failure, errContinue)) {
			t.Errorf("with the failure %v, it adds %s, saves %q and returns %v", failure, step.beforeSave, saved, err)
		}
	}
}

func TestAReplySavesItsSkipsAndGetsItsOwnValueBack(t *testing.T) {
	t.Parallel()
	const value = `{"row": 9007199254740993,"value":"<\u00fc>"}`
	ctx := core.WithForegroundCheckpoint(context.WithValue(t.Context(), stepctx.Key{}, &notedStep{}), core.Checkpoint{})
	last, _ := readReply(ctx, strings.NewReader(`{"status":"RETRY","continue":true,"skip":["a"],"checkpoint":`+value+`}`))
	err := last.endWith(ctx, nil)
	_, skips := stepctx.SplitCheckpoint(currentCheckpoint(ctx))
	next, _ := describe(ctx, &core.Job{})
	if !errors.Is(err, errContinue) || fmt.Sprint(skips) != "[a]" || string(next.Checkpoint().Value) != value {
		t.Errorf("it returns %v, keeps %q and passes on %s", err, skips, next.Checkpoint().Value)
	}
}

func TestEachResultOfABulkCallSkipsForItsOwnStep(t *testing.T) {
	t.Parallel()
	first := &notedStep{}
	second := &notedStep{}
	jobs := []taskJob{
		{Job: &core.Job{}, ctx: context.WithValue(t.Context(), stepctx.Key{}, first)},
		{Job: &core.Job{}, ctx: context.WithValue(t.Context(), stepctx.Key{}, second)},
		{Job: &core.Job{}, ctx: t.Context()},
	}
	replies, _ := findResults([]byte(`{"results":[
		{"status":"SUCCESS","skip": ["a"]}, {"status":"SUCCESS","skip":["b"]}, {"status":"SUCCESS","skip":"not a step"}]}`))
	got := fmt.Sprint(describeBulk(resultsOf(jobs, replies, "HTTP 200")), first, second)
	if got != `[SUCCESS SUCCESS SUCCESS]["a"] ["b"]` {
		t.Errorf("got %s", got)
	}
}

func FuzzSkippedNamesArriveUnchanged(f *testing.F) {
	f.Add("a", `"],{\`)
	f.Fuzz(func(t *testing.T, first, second string) {
		names := []string{string([]rune(first)), string([]rune(second))}
		reply, err := json.Marshal(map[string]any{"status": "SUCCESS", "skip": names})
		if err != nil {
			t.Fatal(err)
		}
		got := stepAfter(t.Context(), string(reply)).String()
		if len(reply) < maxMember && got != fmt.Sprintf("%q", names) {
			t.Errorf("%s gives %s", reply, got)
		}
	})
}
