package frameworks

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestTetheredCommandAndItsChildrenEndWithTheirInput(t *testing.T) {
	t.Parallel()
	ctx, closeInput := context.WithCancel(t.Context())
	defer closeInput()
	var output e2e.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-c", "sleep 600 & echo started; wait")
	cmd.Stdout = &output
	err := startTethered(cmd)
	if err != nil {
		t.Fatal(err)
	}
	e2e.Eventually(t, Patience, "the command runs", func() bool { return output.String() != "" })
	closeInput()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // returns once no process holds the output open
	select {
	case <-ended:
	case <-time.After(Patience):
		t.Error("a process is still running")
	}
}
