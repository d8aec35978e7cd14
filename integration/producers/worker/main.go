// Command worker is consumer with the Go handlers of the producer tests. Like those in
// testdata/handlers, they append each job to the file $LEDGER, and fail while $LEDGER.fail exists.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/format/registry/protobuf"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

func main() {
	cli.Main(cli.Options{Name: "worker", Transports: []transport.Transport{pgtransport.Transport()}, Handlers: func(w *consumer.Worker) {
		consumer.Handle(w, "*", func(ctx context.Context, _ json.RawMessage) error { return record(ctx, "") })
		protobuf.Handle(w, "shop.Money", func(ctx context.Context, money *Money) error {
			return record(ctx, fmt.Sprintf("%d %s", money.GetCents(), money.GetCurrency()))
		})
	}})
}

// record writes the job in the form of an envelope. typed describes the handler's Protobuf argument.
func record(ctx context.Context, typed string) error {
	job := consumer.JobFrom(ctx)
	line, err := json.Marshal(map[string]any{
		"jobId": job.ID, "jobType": job.Type, "attempt": job.Attempt, "payload": job.Payload,
		"meta": json.RawMessage(job.Meta.JSON()), "origin": describe(consumer.OriginFrom(ctx)),
		"typed": typed, "start": time.Now().UnixMilli(),
	})
	if err != nil {
		return err
	}
	ledger := os.Getenv("LEDGER")
	file, err := os.OpenFile(ledger, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.Write(append(line, '\n')); err != nil {
		return err
	}
	if _, err := os.Stat(ledger + ".fail"); err == nil {
		return errors.New("told to fail")
	}
	return nil
}

func describe(o *consumer.Origin) map[string]any {
	if o == nil {
		return nil
	}
	members := map[string]any{
		"route": o.Route, "body": o.Body,
		"headers": json.RawMessage(o.Headers.AppendJSON(nil)), "properties": json.RawMessage(o.Properties.AppendJSON(nil)),
	}
	if o.Key != "" {
		members["key"] = o.Key
		if !utf8.ValidString(o.Key) {
			members["key"] = map[string][]byte{"base64": []byte(o.Key)}
		}
	}
	if !o.Timestamp.IsZero() {
		members["timestamp"] = o.Timestamp.UnixMilli()
	}
	return members
}
