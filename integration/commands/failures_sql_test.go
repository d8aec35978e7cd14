package commands

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestSQLSelectsWhatTheFilterMatches(t *testing.T) {
	t.Parallel()
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		store := sqldead.New((*sqldb.DB)(server.Migrated(t).DB), "p")
		texts := []string{"disk", "DISK", "DİS\u212a", "Übel", "üBEL", "ΟΔΟΣ", "οδοσ", "ß", "A%", "a_B", "a!", `A\`, "a\x00B", strings.Repeat("É", 300)}
		var records []*core.DeadRecord
		var filters []deadletter.Filter
		for _, text := range texts {
			records = append(records, &core.DeadRecord{Job: &core.Job{ID: text, Type: text}, Error: "x " + text + " y", At: time.Now()})
			filters = append(filters, deadletter.Filter{Error: text, IgnoreCase: true}, deadletter.Filter{Type: text, IgnoreCase: true},
				deadletter.Filter{Type: text + "*", IgnoreCase: true}, deadletter.Filter{Where: deadletter.IDs{text, "disk"}})
		}
		testenv.Must(t, errors.Join(store.Store(t.Context(), records)...))
		for _, filter := range filters {
			var got, want []string
			for _, record := range records {
				if entry := deadletter.Read(deadletter.Append(nil, record)); filter.Match(entry) {
					want = append(want, entry.ID)
				}
			}
			testenv.Must(t, deadops.Select(t.Context(), store, filter, func(e *deadletter.Entry) error {
				got = append(got, e.ID)
				return nil
			}))
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("%+v: got %q, want %q", filter, got, want)
			}
		}
	})
}
