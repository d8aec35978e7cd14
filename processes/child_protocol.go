package processes

import (
	"encoding/gob"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Parent and child exchange gob streams over two pipes: commands on the child's standard
// input, and reports on descriptor 3. Both run the same executable, so the format need not be
// stable. EOF on the command pipe means that the parent has exited.

// op is the type of a command.
type op uint8

const (
	opSetup    op = iota + 1 // always first; carries Child.Setup
	opOverride               // pause, resume or resize; the child starts after the first one
	opWindDown               // exit after the running jobs
	opStop                   // graceful shutdown
	opAbort                  // forced shutdown
	opRefresh                // call Link.OnRefresh's function
	opNotify                 // call Link.OnNotify's function
)

type command struct {
	Op       op
	Setup    []byte               // set for opSetup
	Override supervision.Override // set for opOverride
	Dir      string               // set for opRefresh
}

// report is a message from child to parent. A nil field means no change.
type report struct {
	Serving   bool // the child is about to start and waits for opOverride
	Busy      bool // sent before the first handler starts after an idle Status
	Refreshed bool // answers one opRefresh
	Status    *childStatus
	Longest   *childJobs
	Events    []childEvent
	End       *childExit // the last report
}

type childStatus struct {
	Ready    bool
	Paused   bool
	Reason   string
	Running  int
	Held     int
	Stuck    int
	Finished int64
	Slots    int
	Override supervision.Override
}

// childJobs lists the longest-running jobs. gob cannot tell an empty slice from a missing one.
type childJobs struct{ Jobs []snapshot.RunningJob }

// childEvent is the subset of core.Event that metrics and the parent's features need.
type childEvent struct {
	Kind    core.EventKind
	Type    string
	Outcome core.Outcome
	Reason  string
	ErrText string // set only for a failure
	Cause   string
	Cost    time.Duration
	Wait    time.Duration
	N       int
}

// childExit is the serialized result of the child's Run.
type childExit struct {
	Setup        bool // the error was a *core.SetupError
	LoginRefused bool
	Text         string
	Unsettled    []string // IDs of unsettled jobs
	Left         bool     // the error was a *jobrun.UnsettledError, possibly without IDs
}

func newChildExit(err error) *childExit {
	if err == nil {
		return &childExit{}
	}
	end := &childExit{Text: err.Error()}
	end.Setup = setuperr.Is(err)
	end.LoginRefused = end.Setup && secret.LocksOut(err)
	if unsettled, ok := errors.AsType[*jobrun.UnsettledError](err); ok {
		end.Unsettled = unsettled.IDs
		end.Left = true
		end.Text = unsettled.Err.Error()
	}
	return end
}

// err reconstructs the child's error in the parent.
func (e *childExit) err(process string) error {
	switch {
	case e.Text == "":
		return nil
	case e.LoginRefused:
		return secret.Refused(&core.SetupError{Sentence: e.Text})
	case e.Setup:
		return &core.SetupError{Sentence: e.Text}
	case e.Left:
		return &jobrun.UnsettledError{Process: process, IDs: e.Unsettled, Err: errors.New(e.Text)}
	}
	return errors.New(e.Text)
}

// sender writes values of one type; it is safe for concurrent use.
type sender[T any] struct {
	mu  sync.Mutex
	enc *gob.Encoder
}

func newSender[T any](w io.Writer) *sender[T] { return &sender[T]{enc: gob.NewEncoder(w)} }

func (s *sender[T]) send(v *T) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enc.Encode(v)
}
