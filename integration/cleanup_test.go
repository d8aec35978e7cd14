package integration

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// TestNoContainerStaysBehind runs itself as the test process whose test ends in each way.
func TestNoContainerStaysBehind(t *testing.T) {
	if end := os.Getenv("BEHIND_END"); end != "" {
		endAs(t, end)
		return
	}
	t.Parallel()
	requireContainers(t)
	for _, end := range []string{"pass", "fail", "panic", "SIGINT", "SIGKILL"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			self := exec.Command(os.Args[0], "-test.run=^TestNoContainerStaysBehind$", "-test.v")
			self.Env = append(os.Environ(), "BEHIND_END="+end, "TESTCONTAINERS_RYUK_DISABLED=true")
			goOn, err := self.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			out, err := self.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := self.Start(); err != nil {
				t.Fatal(err)
			}
			awaitLine(t, out, "its broker answers")
			containers := docker(t, "ps", "--all", "--quiet", "--filter", "name=-"+strconv.Itoa(self.Process.Pid)+"$")
			if len(containers) != 1 {
				t.Fatalf("the test process has containers %v, not one", containers)
			}
			volumes := docker(t, "inspect", "--format", "{{range .Mounts}}{{.Name}} {{end}}", containers[0])
			switch end {
			case "SIGINT":
				self.Process.Signal(syscall.SIGINT)
			case "SIGKILL":
				self.Process.Kill()
			}
			goOn.Close()
			if err := self.Wait(); (err == nil) != (end == "pass") {
				t.Errorf("the test process ended with %v", err)
			}
			e2e.Eventually(t, 30*time.Second, fmt.Sprintf("container %s and volumes %v are gone", containers[0], volumes), func() bool {
				left := docker(t, "ps", "--all", "--quiet", "--filter", "id="+containers[0])
				for _, volume := range volumes {
					left = append(left, docker(t, "volume", "ls", "--quiet", "--filter", "name="+volume)...)
				}
				return len(left) == 0
			})
		})
	}
}

// endAs is the test of the other process: it has a broker and ends when its standard input
// does.
func endAs(t *testing.T, end string) {
	Redis(t, Image(redisSpec.image))
	fmt.Println("its broker answers")
	io.Copy(io.Discard, os.Stdin)
	switch end {
	case "fail":
		t.Fatal("as it should")
	case "panic":
		go panic("as it should")
		select {}
	}
}

// requireContainers ends the test where no container can run.
func requireContainers(t *testing.T) {
	t.Helper()
	testenv.Full(t)
	broker, err := Start(t.Context(), KindRedis, Image(redisSpec.image))
	if err != nil {
		testserver.Missing(t, "containers", err.Error())
	}
	if err := broker.Close(); err != nil {
		t.Error(err)
	}
}

// docker runs the command and returns the words that it prints.
func docker(t *testing.T, args ...string) []string {
	t.Helper()
	out, err := exec.Command("docker", args...).Output()
	if err != nil {
		t.Fatalf("docker %v: %v", args, err)
	}
	return strings.Fields(string(out))
}

// awaitLine reads until a line comes.
func awaitLine(t *testing.T, from io.Reader, line string) {
	t.Helper()
	var read []string
	for lines := bufio.NewScanner(from); lines.Scan(); {
		read = append(read, lines.Text())
		if lines.Text() == line {
			return
		}
	}
	t.Fatalf("%q was not printed, but:\n%s", line, strings.Join(read, "\n"))
}
