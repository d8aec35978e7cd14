package outbox

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// insertOne returns the arguments of the statement that inserts a message, if there is one.
func insertOne(t *testing.T, dialect sqldb.Dialect, process string, m core.Message, execErr error) (args []any, err error) {
	t.Helper()
	tx := database.Tx{Dialect: dialect, Exec: func(_ context.Context, _ string, given ...any) error {
		args = given
		return execErr
	}}
	errs := Port{Tx: tx, Process: process}.Publish(t.Context(), []core.Message{m})
	return args, errors.Join(errs...)
}

func TestInsertRoundsTheDelayUp(t *testing.T) {
	for delay, want := range map[time.Duration]int64{0: 0, time.Nanosecond: 1, time.Second: 1000} {
		args, err := insertOne(t, sqldb.Postgres, "orders", core.Message{Body: []byte("{}"), Delay: delay}, nil)
		if err != nil || !slices.Equal(args, []any{"orders", "{}", want}) {
			t.Errorf("delay %v: got %v, %v", delay, args, err)
		}
	}
}

func TestInsertDoesNotRelyOnTheSessionsCharacterSet(t *testing.T) {
	encode := base64.StdEncoding.EncodeToString
	for process, body := range map[string]string{"orders": `"é"`, "注文": "{}"} {
		args, err := insertOne(t, sqldb.MySQL, process, core.Message{Body: []byte(body)}, nil)
		if err != nil || !slices.Equal(args, []any{encode([]byte(process)), encode([]byte(body)), int64(0)}) {
			t.Errorf("process %s: got %v, %v", process, args, err)
		}
	}
}

func TestInsertRefusesWhatTheDatabaseWouldChange(t *testing.T) {
	for want, c := range map[string]struct{ process, body string }{
		"longer than 255 bytes": {strings.Repeat("p", maxProcessBytes+1), "{}"},
		"not valid UTF-8":       {"orders", "\"\xff\""},
	} {
		args, err := insertOne(t, sqldb.MySQL, c.process, core.Message{Body: []byte(c.body)}, nil)
		if args != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, %v; want an error with %q", args, err, want)
		}
	}
}

func TestInsertExplainsAnORMThatDropsArguments(t *testing.T) {
	_, err := insertOne(t, sqldb.Postgres, "orders", core.Message{Body: []byte("{}")}, errors.New("there is no parameter $1"))
	if err == nil || !strings.Contains(err.Error(), "pass the ORM's underlying *sql.Tx") {
		t.Errorf("got %v", err)
	}
}
