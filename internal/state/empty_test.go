package state_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOnePollTellsWhichTablesAreEmpty(t *testing.T) {
	t.Parallel()
	store, _ := storeOnPostgres(t)
	ctx := state.WithExtraTime(t.Context(), time.Minute)
	isFoundEmpty := func(name string) bool {
		store.WasEmpty(name)
		var value int64
		err := store.PollValue(ctx, "SELECT 7::bigint", &value)
		if err != nil || value != 7 {
			t.Fatalf("the poll gives %d, %v", value, err)
		}
		age, _ := store.WasEmpty(name)
		return age < time.Hour
	}
	if !isFoundEmpty("consumer_reports") {
		t.Error("a new table has rows")
	}
	testenv.Must(t, store.WriteReport(ctx, state.Topic{}, "owner", time.Hour, 1))
	if isFoundEmpty("consumer_reports") || !isFoundEmpty("consumer_keys") {
		t.Error("the poll mixes up the tables, or misses a row")
	}
	if isFoundEmpty("missing") {
		t.Error("a table that cannot be read counts as empty")
	}
}
