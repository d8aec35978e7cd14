package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"strings"

	"github.com/goconsumer/consumer/cmd/consumer/internal/jobfile"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// maxReported is how many invalid entries of a job file are reported.
const maxReported = 10

// inputLimit bounds one entry of a job file and a payload file. It leaves room for
// indentation and for the dead-letter record around a job.
func inputLimit(process *config.Process) int { return 2*min(process.MaxSize, math.MaxInt/4) + 1<<20 }

// jobFile is a file whose jobs have all been checked.
type jobFile struct {
	process *config.Process
	content interface {
		io.ReaderAt
		io.Closer
	}
	total int
	// nextLine is the line at which the unread jobs start, or 0 if that is unknown.
	nextLine int
}

// openJobFile checks every job of a file. The name - means stdin.
func openJobFile(ctx context.Context, name string, stdin io.Reader, process *config.Process, check func(core.Outgoing) error) (*jobFile, error) {
	f, source := &jobFile{process: process}, stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("read jobs: %w", err)
		}
		source = file
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			f.content = file
		} else {
			defer func() { _ = file.Close() }()
		}
	}
	if f.content == nil {
		spool := jobfile.NewSpool()
		f.content = spool
		source = io.TeeReader(source, spool)
	}
	var err error
	f.total, err = interruptible(ctx, func() (int, error) { return checkJobs(source, process, check) })
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *jobFile) close() { _ = f.content.Close() }

// checkJobs counts the jobs of r. Its error names the first invalid entries.
func checkJobs(r io.Reader, process *config.Process, check func(core.Outgoing) error) (total int, err error) {
	var invalid []string
	for entry, err := range jobfile.Read(r, inputLimit(process), process) {
		if err == nil {
			err = cmp.Or(host.CheckSize(process, entry.Job), check(entry.Outgoing))
			if err == nil {
				total++
				continue
			}
			err = fmt.Errorf("line %d: %w", entry.Line, err)
		}
		if len(invalid) == maxReported {
			invalid = append(invalid, "and more")
			break
		}
		invalid = append(invalid, err.Error())
	}
	if len(invalid) > 0 {
		return 0, fmt.Errorf("%s: nothing was sent, correct the file and publish again", strings.Join(invalid, "; "))
	}
	return total, nil
}

// jobs reads the file again from its start.
func (f *jobFile) jobs() iter.Seq2[core.Outgoing, error] {
	return func(yield func(core.Outgoing, error) bool) {
		for entry, err := range jobfile.Read(io.NewSectionReader(f.content, 0, math.MaxInt64), inputLimit(f.process), f.process) {
			f.nextLine = entry.NextLine
			if err == nil {
				tracking.ResetIdentity(entry.Job) // an import is a new publish
			}
			if !yield(entry.Outgoing, err) {
				return
			}
		}
	}
}

// readPayload resolves --payload, which may be @FILE, or @- or - for stdin.
func readPayload(ctx context.Context, value string, stdin io.Reader, limit int) (string, error) {
	return readValue(ctx, "payload", value, stdin, limit, ", which follows from max_size")
}

// readValue is readPayload for any flag. origin continues the error about the limit.
func readValue(ctx context.Context, flag, value string, stdin io.Reader, limit int, origin string) (string, error) {
	name, isFile := strings.CutPrefix(value, "@")
	if !isFile && value != "-" {
		return strings.TrimPrefix(value, "\ufeff"), nil
	}
	source := stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", usageErrorf("--%s: %w", flag, err)
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	text, err := interruptible(ctx, func() ([]byte, error) { return io.ReadAll(io.LimitReader(jobfile.UTF8(source), int64(limit)+1)) })
	if len(text) > limit {
		return "", usageErrorf("--%s=%s is longer than the limit of %d bytes%s", flag, value, limit, origin)
	}
	return string(text), err
}

// interruptible waits for read, which cannot be cancelled, until ctx ends. The goroutine
// stays behind only when the program is about to exit.
func interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var value, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
