package secret

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

var quiet = slog.New(slog.DiscardHandler)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, path string) Text {
	t.Helper()
	body, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return Text{Value: string(body), File: path}
}

func TestAURLFileCanChangeOnlyItsLogin(t *testing.T) {
	const first, second = "redis://a:one@h1,h2/0?master=m", "redis://b:two@h1,h2/0?sentinel_password=x@y&master=m"
	file := filepath.Join(t.TempDir(), "url")
	c := New(Origin{URL: Text{Value: first, File: file}}, quiet)
	for _, step := range []struct{ content, failure string }{
		{"\uFEFF REDIS" + strings.TrimPrefix(second, "redis") + "\r\n", ""},
		{"\n", "is empty"},
		{"redis://a:canary", "needs a reload"},
		{"redis://a:canary@h3/0?master=m", "needs a reload"},
		{"redis://a:canary@h1,h2/0?master=other", "needs a reload"},
		{"rediss://a:canary@h1,h2/0?master=m", "needs a reload"},
		{"redis://a:%xcanary@h1,h2/0?master=m", "percent-encoded"},
		{strings.Repeat("x", maxFileSize+1), "larger than"},
		{second, ""},
	} {
		write(t, file, step.content)
		if got := c.URL(t.Context(), first); got != second {
			t.Errorf("with %.60q, the URL is %s", step.content, got)
		}
		wantFailure(t, c, step.failure)
	}
	own := strings.Replace(first, "one", "of-the-program", 1)
	if got := c.URL(t.Context(), own); got != own {
		t.Errorf("a URL that is not from the config became %s", got)
	}
}

func TestOnlyARegularFileIsReadAgain(t *testing.T) {
	const loaded = "redis://a:100%@h"
	for file, failure := range map[string]string{"": "", os.DevNull: "", t.TempDir() + "/deleted": "no such file"} {
		c := New(Origin{URL: Text{Value: loaded, File: file}}, quiet)
		if got := c.URL(t.Context(), loaded); got != loaded {
			t.Errorf("the URL from %q is %s", file, got)
		}
		wantFailure(t, c, failure)
	}
}

func TestAReloadReachesDriversOfTheSameAddress(t *testing.T) {
	const broker, api = "amqp://a:one@h", "http://a:one@h"
	c := New(Origin{URL: Text{Value: broker, File: t.TempDir()}, Management: Text{Value: api}}, quiet)
	driver := Follow(c, broker, broker, func(url string) (string, error) { return url, nil })
	driver.Latest(t.Context())
	wantFailure(t, c, "directory")
	Update(c, Origin{URL: Text{Value: "amqp://a:two@h"}, Management: Text{Value: "http://a:two@other"}})
	wantFailure(t, c, "")
	if got := driver.Latest(t.Context()) + " " + c.URL(t.Context(), api); got != "amqp://a:two@h "+api {
		t.Errorf("the URLs are %s", got)
	}
}

func TestOnlyValuesOutsideFilesAreFixed(t *testing.T) {
	fixed := Origin{URL: Text{Value: "a", File: "f"}, Key: Text{Value: "b"}}.Fixed()
	if fixed.URL != (Text{File: "f"}) || fixed.Key.Value != "b" {
		t.Errorf("got %v", fixed)
	}
}

func TestAPasswordCommandMustPrintOneLine(t *testing.T) {
	for script, want := range map[string]string{
		`printf ' two words\r\n'`:              " two words<nil>",
		`printf '\357\273\277word\n'`:          "word<nil>",
		`printf '\377\376w\0\r\0\n\0'`:         "w<nil>",
		`printf '\nword\r\n \t\r\n'`:           "word<nil>",
		`printf 'canary\0\n'`:                  "one line",
		"echo canary; echo canary >&2; exit 3": "password_command: run sh: exit status 3",
		"echo canary; echo canary":             "one line",
		"echo":                                 "one line",
		"yes canary | head -c 100000":          "larger than 64 KiB",
	} {
		password, err := New(Origin{PasswordCommand: []string{"sh", "-c", script}}, quiet).Password(t.Context(), "canary")
		got := fmt.Sprint(password, err)
		isExpected := got == want || (err != nil && strings.Contains(got, want))
		if !isExpected || strings.Contains(got, "canary") {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestAReloadKeepsTheLastPasswordOfAnUnchangedCommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	write(t, file, "one")
	c := New(Origin{}, quiet)
	for i, command := range [][]string{{"cat", file}, {"cat", file}, {"echo", "two"}, nil} {
		Update(c, Origin{PasswordCommand: command})
		got, err := c.Password(t.Context(), "in the URL")
		if want := []string{"one", "one", "two", "in the URL"}[i]; got != want {
			t.Errorf("step %d: got %q, %v, want %q", i, got, err, want)
		}
		write(t, file, "")
	}
}

func TestACancelledCommandLeavesNoChild(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if _, err := run(t.Context(), []string{"mkfifo", pipe}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go run(ctx, []string{"sh", "-c", `(sleep 30; echo alive) >"$0" & wait`, pipe})
	child, err := os.Open(pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer child.Close()
	cancel()
	if said, _ := io.ReadAll(child); len(said) > 0 {
		t.Errorf("the child is %s", said)
	}
}

func TestCertificatesChangeOnlyWhenTheyAreWholeAndValid(t *testing.T) {
	ca := testcert.NewCA(t)
	until := time.Now().Add(time.Hour)
	first, second, expired := ca.Issue("first", until), ca.Issue("second", until), ca.Issue("expired", time.Now().Add(-time.Minute))
	loadOrigin := func() Origin {
		return Origin{CA: load(t, ca.File), Cert: load(t, first.Cert), Key: load(t, first.Key), LoadedAt: time.Now()}
	}
	c := New(loadOrigin(), quiet)
	base := &tls.Config{ServerName: "server"}
	otherCA := load(t, testcert.NewCA(t).File).Value
	for _, step := range []struct{ file, content, name, failure string }{
		{first.Cert, load(t, second.Cert).Value, "first", "not a matching"},
		{first.Key, load(t, second.Key).Value, "second", ""},
		{ca.File, otherCA + otherCA[:100], "second", "incomplete"},
		{ca.File, "text", "second", "has no certificate"},
		{ca.File, load(t, expired.Cert).Value, "second", "ca expired"},
		{ca.File, otherCA + load(t, expired.Key).Value, "second", ""},
		{first.Key, load(t, expired.Key).Value, "second", "not a matching"},
		{first.Cert, load(t, expired.Cert).Value, "second", "cert expired"},
	} {
		write(t, step.file, step.content)
		for range 2 {
			got := c.TLS(t.Context(), base)
			if name := got.Certificates[0].Leaf.Subject.CommonName; name != step.name || got.ServerName != "server" {
				t.Errorf("at %q, the certificate is %s for %s", step.failure, name, got.ServerName)
			}
			wantFailure(t, c, step.failure)
			Update(c, loadOrigin())
		}
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(otherCA))
	if !c.TLS(t.Context(), base).RootCAs.Equal(trusted) {
		t.Error("the new CA is not trusted")
	}
	if base.RootCAs != nil || c.TLS(t.Context(), nil) != nil || New(Origin{}, quiet).TLS(t.Context(), base) != base {
		t.Error("settings have changed that should stay")
	}
}

type sqlAnswer string

func (a sqlAnswer) Error() string    { return string(a) }
func (a sqlAnswer) SQLState() string { return string(a) }

type redisAnswer string

func (a redisAnswer) Error() string { return string(a) }
func (redisAnswer) RedisError()     {}

func TestARefusedLoginIsToldFromOtherErrors(t *testing.T) {
	for err, want := range map[error]bool{
		sqlAnswer("28P01"): true, sqlAnswer("42501"): false, redisAnswer("WRONGPASS"): true, redisAnswer("NOPERM"): false,
		Refused(io.EOF): true, io.EOF: false, errors.New("remote error: tls: bad certificate"): true,
	} {
		if IsRefused(fmt.Errorf("connect: %w", err)) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}

func FuzzAddressIgnoresOnlyTheLogin(f *testing.F) {
	const alphabet = "ab:/?#@&=%+, "
	random := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		text := make([]byte, 12)
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		f.Add(string(text[:4]), string(text[4:]))
	}
	f.Fuzz(func(t *testing.T, user, password string) {
		Address(user + password) // No text may cause a panic.
		u := url.URL{Scheme: "postgres", User: url.UserPassword(user, password), Host: "h:1", Path: "/d@b", RawQuery: "password=" + url.QueryEscape(password) + "&a=b@c"}
		if got := Address(u.String()); got != "postgres://h:1/d@b?a=b@c" {
			t.Errorf("the address of %s is %s", &u, got)
		}
	})
}

func TestAMissingPermissionIsToldFromOtherErrors(t *testing.T) {
	for err, want := range map[error]bool{
		sqlAnswer("42501"): true, sqlAnswer("28P01"): false, redisAnswer("NOPERM"): true, redisAnswer("WRONGPASS"): false,
		Denied(io.EOF): true, errors.New("NOPERM"): false,
	} {
		if IsDenied(fmt.Errorf("publish: %w", err)) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}
