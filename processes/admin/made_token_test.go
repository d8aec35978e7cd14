package admin_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/base/usertoken"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/processes/admin"
)

// listen runs a server without a token until the test ends. It returns the log of its start too.
func listen(t *testing.T) (server *admin.Server, log string) {
	host := &fixedHost{}
	host.set(processes.ProcessStatus{Name: "p", Ready: true})
	var written bytes.Buffer
	server, err := admin.Listen(admin.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(&written, nil))}, host)
	testenv.Must(t, err)
	log = written.String()
	served := make(chan error)
	go func() { served <- server.Serve(t.Context()) }()
	t.Cleanup(func() { <-served })
	return server, log
}

func TestTheMadeTokenCountsOnlyWhileNoneIsConfigured(t *testing.T) {
	server, log := listen(t)
	made := usertoken.For(server.Addr())
	path, err := usertoken.Path()
	testenv.Must(t, err)
	if made == "" || strings.Contains(log, made) || !strings.Contains(log, path) {
		t.Fatalf("the token is %q, and the log: %s", made, log)
	}
	expect := func(when string, codes map[string]int) {
		t.Helper()
		for token, want := range codes {
			if got, _, _ := get(t, "http://"+server.Addr()+"/api/v1/processes/p", token); got != want {
				t.Errorf("%s, %q got %d, want %d", when, token, got, want)
			}
		}
	}
	expect("at the start", map[string]int{made: 200, "": 401, "main": 401})
	server.SetToken("main")
	expect("with a token", map[string]int{made: 401, "": 401, "main": 200})
	testenv.Must(t, server.SetTokens("", admin.NewTokens(named("reader", admin.ScopeRead))))
	expect("with only a named token", map[string]int{made: 401, "": 401, "reader-secret": 200})
	testenv.Must(t, server.SetTokens("", nil))
	expect("after the last token has gone", map[string]int{made: 200, "": 401, "reader-secret": 401})
}

func TestAServerThatCannotStoreItsTokenStaysClosed(t *testing.T) {
	blocked := filepath.Join(t.TempDir(), "a-file")
	testenv.Must(t, os.WriteFile(blocked, nil, 0o600))
	t.Setenv(testenv.StateVariable, blocked)
	server, log := listen(t)
	code, _, body := get(t, "http://"+server.Addr()+"/api/v1/processes/p", "")
	detail, _ := body["detail"].(string)
	if code != 401 || !strings.Contains(detail, "set admin.token") || strings.Contains(detail, blocked) {
		t.Errorf("got %d %s", code, detail)
	}
	if !strings.Contains(log, "admin.token_not_stored") || !strings.Contains(log, blocked) {
		t.Errorf("the log lacks the cause: %s", log)
	}
}
