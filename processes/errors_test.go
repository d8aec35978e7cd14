package processes_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

func TestLastLineNamesTheProcessAlthoughSeveralConnectionsFailed(t *testing.T) {
	joined := errors.Join(errors.New("refused"), errors.New("refused"), errors.New("timeout"))
	err := &supervision.StopError{Processes: []*supervision.ProcessError{
		{Process: "p", Err: &supervision.GiveUpError{After: time.Second, Reason: joined.Error()}},
		{Process: "p", Err: &jobrun.UnsettledError{Process: "p", IDs: []string{"a"}, Err: joined}},
	}}
	want := "process p: gave up after 1s: refused; timeout; " +
		"process p stopped with 1 unsettled jobs, which stay with the broker and will run again: a (refused; timeout)"
	if err.Error() != want {
		t.Errorf("the error is %q, want %q", err, want)
	}
}
