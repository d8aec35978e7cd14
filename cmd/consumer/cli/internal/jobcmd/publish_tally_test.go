package jobcmd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
)

func TestPublishAdvisesARepeatOnlyIfNoJobMayHaveBeenStored(t *testing.T) {
	refused := core.NotStored(errors.New("connection refused"))
	unknown := fmt.Errorf("%w: timeout", publisherr.ErrUnconfirmed)
	for want, results := range map[string][]error{
		"1 of 2 jobs are confirmed, their ids are on stdout; publish the others again":      {nil, refused},
		"; 1 job may have been stored, and would run twice if you publish the others again": {nil, refused, unknown},
		"; 2 jobs may have been stored, and would run twice if you publish them again":      {unknown, unknown},
	} {
		tally := publishTally{total: len(results)}
		for _, err := range results {
			tally.add("a", err)
		}
		err := tally.outcome(t.Context(), 0)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after %v: got %v, want %q", results, err, want)
		}
	}
}
