package manual_test

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// wrapInList shows in each payload how often it has passed.
func wrapInList(next consumer.PublishFunc) consumer.PublishFunc {
	return func(ctx context.Context, jobs []consumer.NewJob) error {
		for _, job := range jobs {
			job.Payload = slices.Concat([]byte("["), job.Payload, []byte("]"))
		}
		return next(ctx, jobs)
	}
}

func TestTheCommandLineHasAWorkersHooks(t *testing.T) {
	t.Parallel()
	file := writeOrdersConfig(t, testredis.Start(t).URL())
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	failed := make(chan string, 3)
	options := cli.Options{Handlers: func(w *consumer.Worker) {
		w.Client().Use(wrapInList)
		consumer.Handle(w, "fail", func(ctx context.Context, _ any) error {
			consumer.LoggerFrom(ctx).Info("trying")
			return consumer.Fail(io.EOF)
		})
		w.OnFinalFailure(func(_ context.Context, failure consumer.FinalFailure) {
			failed <- string(failure.Job.Payload)
			if len(failed) == cap(failed) {
				stop()
			}
		})
	}}
	var log string
	for _, command := range []string{
		"publish --process=orders --type=fail --payload=[1]",
		"schedules create s --cron=@yearly --process=orders --type=fail --payload=[2]",
		"schedules pause s",
		"schedules update s --missed=skip",
		"schedules run s",
		"schedules update s --payload=[3]",
		"schedules run s",
		"run --all",
	} {
		code, output := execute(ctx, options, append(strings.Fields(command), "--config", file)...)
		if code != 0 {
			t.Fatalf("%s: exit %d: %s", command, code, output)
		}
		log = output
	}
	close(failed)
	got := []string{<-failed, <-failed, <-failed}
	slices.Sort(got)
	if !slices.Equal(got, []string{"[[1]]", "[[2]]", "[[3]]"}) {
		t.Errorf("the reports have the payloads %q", got)
	}
	if !regexp.MustCompile(`"trying","process":"orders","jobId":"[^"]+","jobType":"fail","attempt":1`).MatchString(log) {
		t.Errorf("the handler's line is missing:\n%s", log)
	}
}
