// Command workflow counts the words of a text with a workflow. One step splits the text and
// adds a step for each line, and a later step adds up their results.
//
//	go run ./examples/workflow
//
// It uses an embedded Redis unless -redis names a server.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

const sample = `a workflow is a graph of steps
each step is an ordinary job
a running step can add more`

func main() {
	url := flag.String("redis", "", "Redis URL; the default is an embedded server")
	text := flag.String("text", sample, "the text to count; an empty one makes the workflow fail")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelError)
	if err := run(context.Background(), *url, *text, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url, text string, out io.Writer) error {
	if url == "" {
		server, err := embedded.New(redis.Options{})
		if err != nil {
			return err
		}
		defer func() { _ = server.Close(ctx) }()
		url = server.URL()
	}
	driver, err := redis.Open(url, redis.Options{})
	if err != nil {
		return err
	}
	worker := consumer.NewWorker(driver, queue) // the Redis of the driver is also the state store
	split.Handle(worker, splitText)
	count.Handle(worker, countWords)
	sum.Handle(worker, sumCounts)
	cleanUp.Handle(worker, removeFiles)

	running, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(running) }()
	err = submitAndReport(ctx, worker.Client(), text, out)
	stop()
	return errors.Join(err, <-stopped, driver.Close(ctx))
}

func submitAndReport(ctx context.Context, client *consumer.Client, text string, out io.Writer) error {
	id, err := client.SubmitWorkflow(ctx, wordCount(text))
	if err != nil {
		return err
	}
	status, err := client.WaitWorkflow(ctx, id)
	if err != nil {
		return err
	}
	page, err := client.WorkflowSteps(ctx, id, consumer.StepQuery{Results: true})
	if err != nil {
		return err
	}
	for _, step := range page.Steps {
		fmt.Fprintln(out, strings.TrimSpace(fmt.Sprintf("%-9s %-10s %s%s", step.Name, step.State, string(step.Result), step.Error)))
	}
	fmt.Fprintln(out, "workflow", status.State)
	return nil
}
