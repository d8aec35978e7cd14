package cli_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

func TestHostFollowsTheConfigsOfItsApplicationAndEndsWithIt(t *testing.T) {
	t.Parallel()
	stdin, application := io.Pipe()
	defer func() { _ = application.Close() }()
	var logs lockedBuffer
	args := []string{"run", "--all", "--app-config=-", "--config", writeConfig(t, embeddedProcess)}
	exited := make(chan int, 1)
	go func() {
		exited <- cli.Execute(t.Context(), cli.Options{}, cli.Process{Args: args, Stdin: stdin, Stdout: io.Discard, Stderr: &logs, Signals: make(chan os.Signal)})
	}()
	for _, process := range []string{"first", "second"} {
		_, _ = fmt.Fprintf(application, "{\"processes\":{%q:{\"transport\":\"dev\",\"queue\":%[1]q}}}\n", process)
		eventually(t, func() bool { return strings.Contains(logs.String(), `"process":"`+process) })
	}
	_ = application.Close()
	if code := <-exited; code != 0 || !strings.Contains(logs.String(), "application.ended") {
		t.Errorf("exit code %d:\n%s", code, logs.String())
	}
}
