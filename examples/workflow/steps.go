package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer"
)

const queue = "texts"

type document struct {
	Text string `json:"text"`
}

var (
	split   = consumer.Define[document](queue, "text.split")
	count   = consumer.Define[document](queue, "text.count")
	sum     = consumer.Define[struct{}](queue, "text.sum")
	cleanUp = consumer.Define[struct{}](queue, "text.clean_up")
)

// wordCount returns the workflow. "sum" also waits for the steps that "split" adds, and
// "clean-up" runs even after a failure.
func wordCount(text string) consumer.Workflow {
	return consumer.Workflow{Name: "word count", Steps: consumer.Chain(
		split.Step("split", document{text}),
		sum.Step("sum", struct{}{}),
		cleanUp.Step("clean-up", struct{}{}).When(consumer.WhenAlways),
	)}
}

// splitText is the fan-out. A retry would use the same names, and so add nothing twice.
func splitText(ctx context.Context, d document) error {
	if d.Text == "" {
		return consumer.Fail(errors.New("the text is empty"))
	}
	var steps []consumer.Steps
	for i, line := range strings.Split(d.Text, "\n") {
		steps = append(steps, count.Step(fmt.Sprint("line-", i+1), document{line}))
	}
	return consumer.AddSteps(ctx, consumer.Batch(steps...))
}

func countWords(ctx context.Context, d document) error {
	return consumer.SetResult(ctx, len(strings.Fields(d.Text)))
}

// sumCounts is the fan-in. The needed steps are "split" and the steps that it added.
func sumCounts(ctx context.Context, _ struct{}) error {
	total := 0
	for step, err := range consumer.NeededSteps(ctx) {
		if err != nil {
			return err
		}
		if step.Type != count.Type() {
			continue
		}
		var words int
		if err := json.Unmarshal(step.Result, &words); err != nil {
			return consumer.Fail(err)
		}
		total += words
	}
	return consumer.SetResult(ctx, total)
}

// removeFiles stands in for the removal of temporary files.
func removeFiles(context.Context, struct{}) error { return nil }
