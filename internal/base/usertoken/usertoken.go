// Package usertoken keeps the token that an admin server accepts if none is configured.
//
// There is one for each OS user, so that it outlives a restart, and a client needs to know nothing
// about the program that it calls. The Python, PHP and Node libraries read the same file.
package usertoken

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
)

// form matches the output of rand.Text. It keeps a client from sending the content of some other file.
var form = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

// Path returns the name of the file. It follows the same rule on every OS.
func Path() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if filepath.IsAbs(state) {
		return filepath.Join(state, "consumer", "token"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		// Service managers and wrappers may clear the environment.
		if account, err := user.Current(); err == nil {
			home = account.HomeDir
		}
	}
	if !filepath.IsAbs(home) {
		return "", errors.New("this user has no home directory")
	}
	return filepath.Join(home, ".local", "state", "consumer", "token"), nil
}

// Ensure returns the token and its file, which it creates if there is none.
func Ensure() (token, path string, err error) {
	path, err = Path()
	if err != nil {
		return "", "", err
	}
	token, err = read(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := create(path); err != nil {
			return "", "", err
		}
		token, err = read(path)
	}
	return token, path, err
}

// For returns the token that a client may send to an address of the form host:port. It is empty
// if the address may be another machine's, or if there is no usable file.
func For(address string) string {
	host, _, _ := net.SplitHostPort(address) // The host of a malformed address is empty.
	if !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback() {
		return ""
	}
	path, err := Path()
	if err != nil {
		return ""
	}
	token, _ := read(path) // The server's refusal says what to do.
	return token
}

func read(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	if !isOwn(info) || isShared(info) {
		return "", fmt.Errorf("%s is not private to this user; delete it to get a new token", path)
	}
	text, err := io.ReadAll(io.LimitReader(file, 128))
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(text))
	if !form.MatchString(token) {
		return "", fmt.Errorf("%s has no token that this program made; delete it to get a new one", path)
	}
	return token, nil
}

// create links a complete file into place, so that programs that start together agree on one token.
func create(path string) error {
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	draft, err := os.CreateTemp(filepath.Dir(path), "token-") // with mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(draft.Name()) }()
	_, err = fmt.Fprintln(draft, rand.Text())
	if err := errors.Join(err, draft.Sync(), draft.Close()); err != nil {
		return err
	}
	if err := os.Link(draft.Name(), path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// makeDir builds only on a directory of this user. Under sudo, HOME may still be the caller's,
// who would be locked out by what root creates there.
func makeDir(dir string) error {
	for existing := dir; ; existing = filepath.Dir(existing) {
		info, err := os.Stat(existing)
		switch {
		case errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing):
			continue
		case err != nil:
			return err
		case !isOwn(info):
			return fmt.Errorf("cannot write to %s, because %s belongs to another user", dir, existing)
		}
		return os.MkdirAll(dir, 0o700)
	}
}
