// Command worker is consumer with one Go handler that does what a job's payload
// says and writes a line for each run to the ledger, the file of $LEDGER, when it ends,
// and to the file of $STARTED, if there is one, when it starts.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/mysql"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

func main() {
	registry := core.NewRegistry()
	if err := registry.Handle("play.*", play); err != nil {
		panic(err)
	}
	cli.Main(cli.Options{
		Name: "worker", Registry: registry, Transports: []transport.Transport{pgtransport.Transport()},
		Databases: []database.Driver{postgres.Driver(), mysql.Driver()},
	})
}

// script is the part of a payload that play reads.
type script struct {
	// Do has one word for each attempt. The last word covers all further attempts, and an empty list means SUCCESS.
	Do []string `json:"do"`
	MS int      `json:"ms"` // how long a run takes
	// Until makes the run last until a file of this name exists. PID stands for that of the worker.
	Until string `json:"until"`
	// MB is the memory that HOARD takes at once. With 0 it takes more and more until the worker is ended.
	MB int `json:"mb"`
	// Skip names the steps that the run skips before it commits.
	Skip []string `json:"skip"`
	// Commit makes the run write to $DATABASE_URL and finish the job there, before it acts on its word.
	Commit bool `json:"commit"`
	// Import makes the run write rows with checkpoints, before it acts on its word.
	Import *importScript `json:"import"`
}

// run is one line of the ledger.
type run struct {
	ID      string `json:"id"`
	Attempt int    `json:"attempt"`
	Start   int64  `json:"start"` // unix ms
	End     int64  `json:"end"`
	Result  string `json:"result"`
	PID     int    `json:"pid"`
	Payload []byte `json:"payload"`
}

func play(ctx context.Context, job *core.Job) error {
	var s script
	if err := json.Unmarshal(job.Payload, &s); err != nil {
		s = script{} // a payload that is a list means SUCCESS
	}
	word := "SUCCESS"
	if len(s.Do) > 0 {
		word = s.Do[min(job.Attempt, len(s.Do))-1]
	}
	start := time.Now().UnixMilli()
	if file := os.Getenv("STARTED"); file != "" {
		note(file, fmt.Appendf(nil, "%s %d %d\n", job.ID, job.Attempt, os.Getpid()))
	}
	if word == "HANG" {
		record(job, start, "HANG")
		select {} // ignores its context
	}
	if !s.pass(ctx) {
		record(job, start, "CANCELLED")
		return ctx.Err()
	}
	if s.Skip != nil {
		err := consumer.SkipSteps(ctx, s.Skip...)
		if err != nil {
			return err
		}
	}
	if s.Commit {
		if err := commit(ctx, job); err != nil {
			return err
		}
	}
	if s.Import != nil {
		err := s.Import.run(ctx, job)
		if err != nil {
			return err
		}
	}
	record(job, start, word)
	switch word {
	case "KILL":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	case "PRINT":
		fmt.Println("a line of job", job.ID)
	case "HOARD":
		hoard(s.MB)
	case "PANIC":
		panic("a panic that the script asked for")
	case "RETRY":
		return jobresult.Retry(errors.New("the script says RETRY"))
	case "FAIL":
		return core.Fail(errors.New("the script says FAIL"))
	case "DISCARD":
		return core.Discard(nil)
	}
	return nil
}

// pass lets the run's time pass. It returns false if ctx ends first.
func (s script) pass(ctx context.Context) bool {
	file := strings.Replace(s.Until, "PID", strconv.Itoa(os.Getpid()), 1)
	for pause := time.Duration(s.MS) * time.Millisecond; wait.Sleep(ctx, pause); pause = 100 * time.Millisecond {
		if file == "" {
			return true
		}
		_, err := os.Stat(file)
		if err == nil {
			return true
		}
	}
	return false
}

// hoard takes memory and uses it, until it has mb or something ends this process.
func hoard(mb int) {
	var kept [][]byte
	take := func(size int) {
		block := make([]byte, size)
		for i := 0; i < size; i += 1 << 12 {
			block[i] = 1
		}
		kept = append(kept, block)
	}
	if mb > 0 {
		take(mb << 20)
	} else {
		for {
			take(1 << 20)
			<-time.After(time.Millisecond)
		}
	}
	fmt.Println("kept", len(kept))
}

// record appends one line with one write, so that lines of killed and of
// concurrent workers never mix.
func record(job *core.Job, start int64, result string) {
	line, err := json.Marshal(run{
		ID: job.ID, Attempt: job.Attempt, Start: start, End: time.Now().UnixMilli(), Result: result, PID: os.Getpid(), Payload: job.Payload,
	})
	if err != nil {
		panic(err) // there is nothing in it that has no JSON
	}
	note(os.Getenv("LEDGER"), append(line, '\n'))
}

// note appends a line to a file.
func note(file string, line []byte) {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.Write(line)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "worker: write %s: %s\n", file, err)
		os.Exit(3)
	}
}
