package jobcmd

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/tracking"
)

// PublishedJob is a job that the broker has confirmed.
type PublishedJob struct {
	ID string `json:"id"`
	// Duplicate means that nothing was published, and that ID names the job that has the unique key.
	Duplicate bool `json:"duplicate,omitempty"`
	// State and Result are set by --wait.
	State  tracking.State  `json:"state,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
}

// publishPrinter prints the confirmed jobs. As text, each has a line with its id, and with --wait a later line
// with its result. As JSON, each has one element, which waits for the result.
type publishPrinter struct {
	out   *bufio.Writer
	array *app.JSONArray // It is nil for text.
	waits bool
	// onConfirmed gets the id of each awaited job.
	onConfirmed func(id string)
	// awaited has the confirmed jobs whose result is not printed yet.
	awaited []PublishedJob
}

func newPublishPrinter(out io.Writer, output app.OutputFlag, waits bool) *publishPrinter {
	printer := &publishPrinter{out: bufio.NewWriterSize(out, app.OutputBuffer), waits: waits}
	if output == app.OutputJSON {
		printer.array = &app.JSONArray{Out: printer.out}
	}
	return printer
}

// confirmed buffers its output. flush returns any error.
func (p *publishPrinter) confirmed(job PublishedJob) {
	if p.waits {
		p.awaited = append(p.awaited, job)
		p.onConfirmed(job.ID)
	}
	if p.array == nil {
		fmt.Fprintln(p.out, app.QuoteUnsafe(job.ID))
	} else if !p.waits {
		_ = p.array.Add(job)
	}
}

func (p *publishPrinter) flush() error { return p.out.Flush() }

// finished prints the result of the first awaited job. As text, a missing result is null.
func (p *publishPrinter) finished(record tracking.Job) error {
	job := p.awaited[0]
	p.awaited = p.awaited[1:]
	job.State = record.State
	var result bytes.Buffer
	if json.Compact(&result, record.Result) == nil {
		job.Result = result.Bytes()
	}
	if p.array != nil {
		return cmp.Or(p.array.Add(job), p.flush())
	}
	fmt.Fprintln(p.out, cmp.Or(string(rawjson.ForTerminal(job.Result)), "null"))
	return p.flush()
}

// end completes the JSON with the jobs that have not finished, and returns the command's error. It prints
// nothing if the command has failed without a confirmed job.
func (p *publishPrinter) end(err error) error {
	if p.array == nil {
		return err
	}
	for _, job := range p.awaited {
		_ = p.array.Add(job) // The flush below returns the error.
	}
	if err != nil && p.array.Count == 0 {
		return err
	}
	return cmp.Or(err, p.array.End())
}
