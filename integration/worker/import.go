package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
)

// importScript makes a job write rows to the file "$LEDGER.rows", with a checkpoint after each.
type importScript struct {
	// Rows is their number. With 0 the import goes on until the file "$LEDGER.end" exists.
	Rows int `json:"rows"`
	MS   int `json:"ms"` // how long a row takes
	// Fail has the row before which each attempt fails.
	Fail []int `json:"fail"`
	// Stall is a row that ignores its context until the file "$LEDGER.go" exists. 0 means none.
	Stall int `json:"stall"`
	// InTx writes each row to the table effects too, in one transaction with its checkpoint.
	InTx bool `json:"inTx"`
}

// firstID is the id of row 0. A float64 cannot hold it.
const firstID = 1<<53 + 1

const nested = `{"a":[1,{"b":"é"}],"none":null}`

type cursor struct {
	NextID int64           `json:"nextId"`
	Nested json.RawMessage `json:"nested"`
}

func (s *importScript) run(ctx context.Context, job *core.Job) error {
	at, err := consumer.LoadCheckpoint[*cursor](ctx)
	if err != nil {
		return err
	}
	if at == nil {
		at = &cursor{NextID: firstID, Nested: json.RawMessage(nested)}
	}
	if string(at.Nested) != nested {
		return core.Fail(errors.New("the checkpoint has changed"))
	}
	for row := int(at.NextID - firstID); !s.endsBefore(row); row++ {
		if job.Attempt <= len(s.Fail) && s.Fail[job.Attempt-1] == row {
			return errors.New("the script says to fail")
		}
		time.Sleep(time.Duration(s.MS) * time.Millisecond)
		note(os.Getenv("LEDGER")+".rows", fmt.Appendf(nil, "%s %d %d %d %d\n", job.ID, row, job.Attempt, os.Getpid(), time.Now().UnixMilli()))
		for row > 0 && row == s.Stall && !hasMark("go") {
			time.Sleep(10 * time.Millisecond)
		}
		at.NextID++
		if s.InTx {
			err = commitRow(ctx, row, at)
		} else {
			err = consumer.SaveCheckpoint(ctx, at)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *importScript) endsBefore(row int) bool {
	if s.Rows == 0 {
		return hasMark("end")
	}
	return row >= s.Rows
}

func hasMark(name string) bool {
	_, err := os.Stat(os.Getenv("LEDGER") + "." + name)
	return err == nil
}

// commitRow commits after a yield too, so that the file has no row twice.
func commitRow(ctx context.Context, row int, at *cursor) error {
	db, err := openDatabase()
	if err != nil {
		return err
	}
	tx, err := db.Pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	_, err = tx.ExecContext(ctx, "INSERT INTO effects VALUES ($1)", strconv.Itoa(row))
	if err != nil {
		return err
	}
	err = consumer.SaveCheckpointInTx(ctx, postgres.Tx(tx), at)
	if err != nil && !errors.Is(err, consumer.ErrYield) {
		return err
	}
	return errors.Join(err, tx.Commit())
}
