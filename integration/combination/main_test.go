package combination

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// residentArgument makes the test binary act as a resident worker.
const residentArgument = "resident-worker"

func TestMain(m *testing.M) {
	var err error
	switch {
	case len(os.Args) == 3 && os.Args[1] == residentArgument:
		err = serveResident(os.Args[2])
	case len(os.Args) > 1 && os.Args[1] == "--config":
		err = runFinishingHost()
	default:
		e2e.Main(m)
	}
	if err != nil {
		panic(err)
	}
}

func serveResident(path string) error {
	ledger, err := openLedger(path)
	if err != nil {
		return err
	}
	defer ledger.Close()
	hostID, input := os.Getppid(), bufio.NewScanner(os.Stdin)
	for input.Scan() {
		job, err := core.Decode(input.Bytes())
		if err != nil {
			return err
		}
		ctx := core.WithForegroundCheckpoint(context.Background(), job.Checkpoint())
		reply := map[string]any{"jobId": job.ID}
		reply["status"] = handle(ctx, job, hostID, func(r run) { err = appendReport(ledger, r) })
		reply["skip"] = scriptOf(job).Skips
		if scriptOf(job).Saves {
			reply["checkpoint"] = core.WithCurrentCheckpoint(ctx, job).Checkpoint().Value
		}
		err = cmp.Or(err, json.NewEncoder(os.Stdout).Encode(reply))
		if err != nil {
			return err
		}
	}
	return input.Err()
}

func openLedger(path string) (*os.File, error) { return os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0) }

func appendReport(ledger *os.File, r run) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	// No line crosses a page boundary, where a kill could cut the write short.
	_, err = fmt.Fprintf(ledger, "%-511s\n", line)
	return err
}
