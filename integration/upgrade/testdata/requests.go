// Command requests commits a transaction with jobs, a cancellation and a workflow, on the release that it is built against.
// Its arguments are a config file, the URL of its PostgreSQL and the id of the job to cancel.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/transport/all"
)

func main() {
	ctx := context.Background()
	client, err := consumer.LoadClient(os.Args[1], all.Transports())
	must(err)
	conn, err := pgx.Connect(ctx, os.Args[2])
	must(err)
	tx, err := conn.Begin(ctx)
	must(err)
	jobs := client.WithTx(database.PgxTx(tx))
	payload := json.RawMessage(`{"big":9007199254740993,"text":"größer 🙂"}`)
	publish := func(options ...consumer.PublishOption) {
		_, err := jobs.Publish(ctx, "play", "play.job", payload, options...)
		must(err)
	}
	publish(consumer.ID("plain"))
	publish(consumer.ID("delayed"), consumer.Delay(time.Hour))
	publish(consumer.ID("unique"), consumer.Unique("k", time.Hour))
	must(jobs.Cancel(ctx, os.Args[3]))
	_, err = jobs.SubmitWorkflow(ctx, consumer.Workflow{ID: "shipment", Steps: consumer.Chain(
		consumer.Step("pack", "play", "play.job", payload),
		consumer.Step("ship", "play", "play.job", payload),
	)})
	must(err)
	// The closed client cannot carry out the requests, so they stay for a host.
	client.Close()
	must(tx.Commit(ctx))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
