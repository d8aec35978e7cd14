package main

import (
	"context"
	"os"
	"sync"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
)

var openDatabase = sync.OnceValues(func() (*database.DB, error) { return postgres.Open(os.Getenv("DATABASE_URL")) })

// commit adds the job's id to the table effects, and finishes the job in the same transaction.
func commit(ctx context.Context, job *core.Job) error {
	db, err := openDatabase()
	if err != nil {
		return err
	}
	tx, err := db.Pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	_, err = tx.ExecContext(ctx, "INSERT INTO effects VALUES ($1)", job.ID)
	if err != nil {
		return err
	}
	err = consumer.FinishInTx(ctx, postgres.Tx(tx))
	if err != nil {
		return err
	}
	return tx.Commit()
}
