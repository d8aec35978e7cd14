//go:build unix

package usertoken_test

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/internal/base/usertoken"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newHome(t *testing.T) string {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_STATE_HOME", "")
	return home
}

func TestProgramsThatStartTogetherAgreeOnOnePrivateToken(t *testing.T) {
	dir := filepath.Join(newHome(t), ".local/state/consumer")
	tokens := make([]string, 16)
	var programs sync.WaitGroup
	for i := range tokens {
		programs.Go(func() {
			var err error
			tokens[i], _, err = usertoken.Ensure()
			if err != nil {
				t.Error(err)
			}
		})
	}
	programs.Wait()
	if different := slices.Compact(tokens); len(different) != 1 || len(different[0]) < 26 {
		t.Errorf("got %q", different)
	}
	for path, want := range map[string]os.FileMode{dir: 0o700, dir + "/token": 0o600} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has the mode %s", path, info.Mode())
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}

func TestThePathFollowsTheEnvironmentAndThenTheAccount(t *testing.T) {
	account, err := user.Current()
	must(t, err)
	for _, c := range []struct{ state, home, want string }{
		{"/state", "/home/a", "/state/consumer/token"},
		{"relative", "/home/a", "/home/a/.local/state/consumer/token"},
		{"", "", filepath.Join(account.HomeDir, ".local/state/consumer/token")},
		{"", "relative", ""},
	} {
		t.Setenv("XDG_STATE_HOME", c.state)
		t.Setenv("HOME", c.home)
		if got, err := usertoken.Path(); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestOnlyAnAddressOfThisMachineGetsTheToken(t *testing.T) {
	newHome(t)
	if got := usertoken.For("127.0.0.1:9090"); got != "" {
		t.Errorf("a client has made the token %q", got)
	}
	token, _, err := usertoken.Ensure()
	must(t, err)
	for address, want := range map[string]string{
		"127.0.0.1:9090": token, "127.0.0.2:80": token, "localhost:9090": token, "[::1]:9090": token,
		"192.0.2.1:9090": "", "jobs.test:9090": "", "127.0.0.1.test:9090": "", "localhost.test:9090": "", "": "",
	} {
		if got := usertoken.For(address); got != want {
			t.Errorf("%s: got %q", address, got)
		}
	}
}

// giveAway makes a file another user's.
func giveAway(t *testing.T, path string) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change a file's owner")
	}
	must(t, os.Chown(path, 65532, 65532))
}

func TestAFileThatOthersMayKnowIsNotUsed(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, path string){
		"readable by the group": func(t *testing.T, path string) { must(t, os.Chmod(path, 0o640)) },
		"another user's":        giveAway,
		"empty":                 func(t *testing.T, path string) { must(t, os.Truncate(path, 0)) },
		"chosen by hand":        func(t *testing.T, path string) { must(t, os.WriteFile(path, []byte("secret"), 0o600)) },
	} {
		t.Run(name, func(t *testing.T) {
			newHome(t)
			_, path, err := usertoken.Ensure()
			must(t, err)
			spoil(t, path)
			token, _, err := usertoken.Ensure()
			if token != "" || err == nil || !strings.Contains(err.Error(), path) || usertoken.For("localhost:1") != "" {
				t.Errorf("got %q, %v", token, err)
			}
		})
	}
}

func TestNothingIsCreatedInAnotherUsersHome(t *testing.T) {
	home := newHome(t)
	giveAway(t, home)
	_, _, err := usertoken.Ensure()
	entries, _ := os.ReadDir(home)
	if err == nil || !strings.Contains(err.Error(), "belongs to another user") || len(entries) > 0 {
		t.Errorf("got %v and the files %v", err, entries)
	}
}
