package sourcetest

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv"
)

// examined counts the entries that a filter sees.
type examined int

func (n *examined) Match(*deadletter.Entry) bool {
	*n++
	return true
}

// CheckDeadPages reads all dead letters of a store in small pages, which must not read the earlier pages again.
func CheckDeadPages(t testing.TB, store deadletter.Store) {
	t.Helper()
	into := func(all *[]string) func(*deadletter.Entry) error {
		return func(e *deadletter.Entry) error {
			*all = append(*all, string(e.Stored))
			return nil
		}
	}
	var want, got []string
	testenv.Must(t, deadops.Select(t.Context(), store, deadletter.Filter{}, into(&want)))
	var reads examined
	pages := 0
	for cursor := ""; pages == 0 || (cursor != "" && pages <= len(want)); pages++ {
		var err error
		cursor, err = deadops.SelectPage(t.Context(), store, deadletter.Filter{Where: &reads, Limit: 7}, cursor, into(&got))
		testenv.Must(t, err)
	}
	if pages < 3 || !slices.Equal(got, want) || int(reads) > len(want)+pages {
		t.Errorf("%d pages have %d of %d dead letters, and have examined %d", pages, len(got), len(want), reads)
	}
}
