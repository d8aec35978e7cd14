package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/internal/base/usertoken"
)

func TestAReloadChangesTheAdminAddressAndItsToken(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, embeddedProcess+"admin: {listen: \"127.0.0.1:0\", token: one}\n")
	signals := make(chan os.Signal, 1)
	var stderr lockedBuffer
	done := make(chan int, 1)
	go func() {
		done <- cli.Execute(context.Background(), cli.Options{}, cli.Process{
			Args: []string{"run", "--all", "--config", path}, Stdin: strings.NewReader(""), Stdout: &bytes.Buffer{}, Stderr: &stderr, Signals: signals,
		})
	}()
	// logged returns the log lines with the given message.
	logged := func(msg string) (lines []struct{ Msg, Addr, Fault string }) {
		for text := range strings.Lines(stderr.String()) {
			var line struct{ Msg, Addr, Fault string }
			if json.Unmarshal([]byte(text), &line) == nil && line.Msg == msg {
				lines = append(lines, line)
			}
		}
		return lines
	}
	reload := func(admin, msg string) {
		t.Helper()
		before := len(logged(msg))
		if err := os.WriteFile(path, []byte(embeddedProcess+admin), 0o600); err != nil {
			t.Fatal(err)
		}
		signals <- syscall.SIGHUP
		eventually(t, func() bool { return len(logged(msg)) > before })
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	code := func(addr, token string) int {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/api/v1/processes", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := client.Do(request)
		if err != nil {
			return 0
		}
		response.Body.Close()
		return response.StatusCode
	}
	want := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %d, want %d", what, got, want)
		}
	}

	eventually(t, func() bool { return len(logged("host.start")) == 1 })
	first := logged("admin.listening")[0].Addr
	want("the first token", code(first, "one"), 200)

	reload("admin: {listen: \"127.0.0.1:0\", token: two}\n", "config.reloaded")
	want("the old token", code(first, "one"), 401)
	want("the new token", code(first, "two"), 200)

	_, port, _ := net.SplitHostPort(first)
	reload(fmt.Sprintf("admin: {listen: \"0.0.0.0:%s\", token: two}\n", port), "config.reloaded")
	want("the same port on every address", code(first, "two"), 200)

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	reload(fmt.Sprintf("admin: {listen: %q, token: two}\n", taken.Addr()), "config.refused")
	want("after an address that is taken", code(first, "two"), 200)
	if errs := logged("config.fault"); len(errs) != 1 || !strings.Contains(errs[0].Fault, "address already in use") {
		t.Errorf("errs %+v", errs)
	}

	reload(fmt.Sprintf("admin: {listen: \"0.0.0.0:%s\"}\n", port), "config.reloaded")
	want("no token, and none is configured", code(first, ""), 401)
	want("the made token", code(first, usertoken.For(first)), 200)

	reload("", "config.reloaded")
	want("without an admin address", code(first, "two"), 0)
	signals <- syscall.SIGTERM
	if code := <-done; code != 0 {
		t.Errorf("exit code %d:\n%s", code, stderr.String())
	}
}
