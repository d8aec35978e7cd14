package manual_test

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/examples/encryption"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

const secretAddress = "customer@example.com"

// letter names the way in which its job was created.
type letter struct{ Way, To string }

var sendLetter = consumer.Define[letter]("orders", "letter.send")

func letterBy(way string) letter { return letter{Way: way, To: secretAddress} }

// newKeyring makes the first key the current one.
func newKeyring(t *testing.T, names ...string) encryption.Keyring {
	ring := encryption.Keyring{Current: names[0], Keys: map[string]cipher.AEAD{}}
	for _, name := range names {
		key := sha256.Sum256([]byte(name))
		block, err := aes.NewCipher(key[:])
		testenv.Must(t, err)
		ring.Keys[name], err = cipher.NewGCMWithRandomNonce(block)
		testenv.Must(t, err)
	}
	return ring
}

func TestTheGuideShowsTheTestedEncryption(t *testing.T) {
	_, code, _ := strings.Cut(read(t, "examples/encryption/keyring.go"), "\n")
	if !slices.Contains(samples(t, "docs/guide/personal-data.md", "go"), code) {
		t.Error("the page differs from examples/encryption/keyring.go")
	}
}

func TestAJobWhoseKeyIsMissingIsRetried(t *testing.T) {
	result := consumertest.Run(t, func(w *consumer.Worker) {
		w.Client().Use(newKeyring(t, "new").Encrypt)
		w.Use(newKeyring(t, "old").Decrypt)
		sendLetter.Handle(w, func(context.Context, letter) error { return nil })
	}, sendLetter, letterBy("single"), quiet)
	if strings.Count(result.String(), `lacks key "new"`) < 2 {
		t.Errorf("got %s", result)
	}
}

// countPasses adds a mark to a job's meta each time that it sees the job.
func countPasses(next consumer.PublishFunc) consumer.PublishFunc {
	return func(ctx context.Context, jobs []consumer.NewJob) error {
		for _, job := range jobs {
			job.Meta.Set("passes", job.Meta.String("passes")+"x")
		}
		return next(ctx, jobs)
	}
}

// postOffice is a worker with the guide's encryption.
type postOffice struct {
	*consumer.Worker
	t    *testing.T
	done sync.Map // The keys are ways and job ids.
}

func newPostOffice(t *testing.T, driver core.Driver, keys encryption.Keyring, options ...consumer.Option) *postOffice {
	queue := consumer.WithQueue("orders", consumer.QueueConfig{IdempotencyTTL: time.Hour})
	p := &postOffice{t: t, Worker: consumer.NewWorker(driver, "orders", append(options, queue, consumer.Recommended(), quiet)...)}
	p.Client().Use(countPasses, keys.Encrypt)
	p.Use(keys.Decrypt)
	p.OnFinalFailure(keys.DecryptFailure(func(_ context.Context, failure consumer.FinalFailure) {
		if !strings.Contains(string(failure.Job.Payload), secretAddress) {
			t.Errorf("the report got %s", failure.Job.Payload)
		}
		p.done.Store("report of "+failure.Job.ID, true)
	}))
	sendLetter.Handle(p.Worker, p.handle)
	return p
}

func (p *postOffice) handle(ctx context.Context, l letter) error {
	job := consumer.JobFrom(ctx)
	if l.To != secretAddress || job.Meta.String("passes") != "x" {
		p.t.Errorf("the handler got %s with %s", job.Payload, job.Meta.JSON())
	}
	tracking.Progress(ctx, 1, 2, nil)
	err := consumer.SaveCheckpointAndWait(ctx, 1)
	switch {
	case err != nil:
		return err
	case l.Way == "dead" && job.Meta.Replayed() == 0:
		return consumer.Fail(io.EOF)
	case l.Way == "retried" && job.Attempt == 1:
		return consumer.RetryAfter(time.Millisecond, io.EOF)
	case l.Way == "first step":
		_, err = sendLetter.Publish(ctx, consumer.ClientFrom(ctx), letterBy("follow-up"))
		own, _ := core.NewJob(job.Type, letterBy("core publisher"))
		err = errors.Join(err, core.PublisherFrom(ctx).Publish(ctx, own), consumer.AddSteps(ctx, sendLetter.Step("added", letterBy("added step"))))
	}
	p.done.Store(l.Way, true)
	p.done.Store(job.ID, true)
	return err
}

func (p *postOffice) await(names ...string) {
	p.t.Helper()
	for _, name := range names {
		e2e.Eventually(p.t, patience, name+" is done", func() bool {
			_, done := p.done.Load(name)
			return done
		})
	}
}

func (p *postOffice) check(_ any, err error) {
	p.t.Helper()
	testenv.Must(p.t, err)
}

func (p *postOffice) runSchedule(name string) {
	id, err := p.Client().RunSchedule(p.t.Context(), name)
	testenv.Must(p.t, err)
	p.await(id)
}

func (p *postOffice) createInEveryWay(db testsql.DB) {
	ctx, client := p.t.Context(), p.Client()
	p.check(sendLetter.Publish(ctx, client, letterBy("retried")))
	p.check(client.PublishBatch(ctx, "orders", []consumer.Request{
		sendLetter.Request(letterBy("unique"), consumer.Unique("key", time.Hour)),
		sendLetter.Request(letterBy("debounced"), consumer.Debounce("key", time.Millisecond)),
		sendLetter.Request(letterBy("delayed"), consumer.ID("later"), consumer.Delay(time.Hour)),
		sendLetter.Request(letterBy("dead"), consumer.ID("to replay")),
		sendLetter.Request(letterBy("dead"), consumer.ID("to retry")),
	}))
	tx, err := db.Pool.Begin()
	testenv.Must(p.t, err)
	inTx := client.WithTx(database.NewTx(database.Postgres, tx))
	p.check(sendLetter.Publish(ctx, inTx, letterBy("transaction")))
	p.check(sendLetter.Publish(ctx, inTx, letterBy("unique in a transaction"), consumer.Unique("other", time.Hour)))
	testenv.Must(p.t, tx.Commit())
	steps := consumer.Chain(sendLetter.Step("first", letterBy("first step")), consumer.SignalStep("approval", 0), sendLetter.Step("last", letterBy("last step")))
	p.check(client.SubmitWorkflow(ctx, consumer.Workflow{ID: "flow", Steps: steps}))
	p.check(client.SaveSchedule(ctx, sendLetter.Schedule(consumer.Schedule{Name: "stored", Every: time.Second}, letterBy("stored schedule"))))
	mountAPI(p.t, client)(`{"type":"letter.send","payload":{"Way":"REST","To":"` + secretAddress + `"}}`)
}

func TestEncryptionCoversEveryJobOnceAndSurvivesAKeyRotation(t *testing.T) {
	testenv.Full(t)
	testenv.Transport(t, "postgres")
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres)
	t.Run("PostgreSQL", func(t *testing.T) {
		db := server.Connect(t, server.TransportURL(t))
		encryptAndRotate(t, openDriver(t, db.URL), db, func() string { return textOfTables(db) })
	})
	t.Run("Redis with an outbox", func(t *testing.T) {
		// The append-only file has every write, also of data that is deleted again.
		dir := t.TempDir()
		redis := testredis.StartIn(t, dir, "--appendonly", "yes")
		db := server.Migrated(t)
		encryptAndRotate(t, openDriver(t, redis.URL()), db, func() string { return textOfTables(db) + textOfAppendOnlyFiles(t, dir) }, consumer.WithOutbox(db.DB))
	})
}

func encryptAndRotate(t *testing.T, driver core.Driver, db testsql.DB, dump func() string, options ...consumer.Option) {
	ctx := t.Context()
	expectEncrypted := func(key string) {
		t.Helper()
		stored := dump()
		has := func(text string) bool {
			return strings.Contains(stored, text) || strings.Contains(stored, hex.EncodeToString([]byte(text)))
		}
		if has(secretAddress) || !has(key) {
			t.Fatalf("the stores have plain text: %v; they have %s: %v", has(secretAddress), key, has(key))
		}
	}
	inCode := sendLetter.Schedule(consumer.Schedule{Name: "code", Every: time.Second}, letterBy("schedule in code"))
	p := newPostOffice(t, driver, newKeyring(t, "old-key"), append(options, consumer.WithSchedule(inCode))...)
	p.createInEveryWay(db)
	expectEncrypted("old-key")
	stop := startWorker(t, p.Worker)
	p.await("retried", "unique", "debounced", "transaction", "unique in a transaction", "REST", "first step", "added step", "follow-up",
		"core publisher", "stored schedule", "schedule in code", "report of to replay", "report of to retry")
	p.runSchedule("code")
	stop()
	expectEncrypted("old-key")

	p = newPostOffice(t, driver, newKeyring(t, "new-key", "old-key"), options...)
	stop = startWorker(t, p.Worker)
	client := p.Client()
	saved, err := client.Schedule(ctx, "stored")
	testenv.Must(t, err)
	p.check(client.SaveSchedule(ctx, consumer.Schedule{Name: "stored", Cron: "@yearly", Process: saved.Process, Type: saved.Type, Payload: saved.Payload}))
	p.check(client.ReplayDeadLetters(ctx, "orders", deadletter.Filter{ID: "to replay"}, consumer.ReplayOptions{}))
	testenv.Must(t, client.Retry(ctx, "to retry"))
	testenv.Must(t, client.Reschedule(ctx, "later", time.Now()))
	testenv.Must(t, client.SignalWorkflow(ctx, "flow", "approval", consumer.Signal{}))
	p.await("to replay", "to retry", "delayed", "last step")
	stop()

	p = newPostOffice(t, driver, newKeyring(t, "new-key"), options...)
	startWorker(t, p.Worker)
	p.runSchedule("stored")
	expectEncrypted("new-key")
}

// textOfTables has binary columns in hexadecimal.
func textOfTables(db testsql.DB) string {
	var rows []string
	for _, table := range db.Column("SELECT tablename FROM pg_tables WHERE schemaname = current_schema()") {
		rows = append(rows, db.Column(fmt.Sprintf("SELECT whole::text FROM %q whole", table))...)
	}
	return strings.Join(rows, "\n")
}

func textOfAppendOnlyFiles(t *testing.T, dir string) (text string) {
	files, _ := filepath.Glob(filepath.Join(dir, "appendonlydir", "*.aof"))
	for _, file := range files {
		content, err := os.ReadFile(file)
		testenv.Must(t, err)
		text += string(content)
	}
	return text
}
