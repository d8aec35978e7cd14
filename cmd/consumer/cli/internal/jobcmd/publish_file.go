package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"strings"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/internal/jobfile"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// maxReported is how many invalid entries of a job file are reported.
const maxReported = 10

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
	f.total, err = app.Interruptible(ctx, func() (int, error) { return checkJobs(source, process, check) })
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
	for entry, err := range jobfile.Read(r, app.InputLimit(process), process) {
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
		for entry, err := range jobfile.Read(io.NewSectionReader(f.content, 0, math.MaxInt64), app.InputLimit(f.process), f.process) {
			f.nextLine = entry.NextLine
			if err == nil {
				jobrecord.ResetIdentity(entry.Job) // an import is a new publish
			}
			if !yield(entry.Outgoing, err) {
				return
			}
		}
	}
}
