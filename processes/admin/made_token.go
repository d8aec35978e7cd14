package admin

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"

	"golang.org/x/term"

	"github.com/goconsumer/consumer/internal/base/usertoken"
)

// What a request without a valid token is told. It names no path of this machine, because anybody may ask.
const (
	sendConfigured = "send the admin token as Authorization: Bearer … or in " + tokenHeader
	sendMade       = sendConfigured + ". This server has no admin.token, so it takes the token in ~/.local/state/consumer/token " +
		"of the OS user who runs it, or below XDG_STATE_HOME if that is set. For other users and machines, set admin.token, or Token in Go"
	setOne = "this server has no token that you can send: set admin.token, or Token in Go. Its log says why it could not store one of its own"
)

// makeToken returns the token of a server for which none is configured, and the advice for requests
// that lack it. It tells a person at the terminal how to sign in to the dashboard, if there is one.
func makeToken(logger *slog.Logger, signIn func(token string) string) (token, advice string) {
	token, path, err := usertoken.Ensure()
	if err != nil {
		// The jobs do not depend on the API, so the program goes on with a token that no client can look up.
		token, advice = rand.Text(), setOne
		logger.Warn("admin.token_not_stored", "error", err, "remedy", "set admin.token, or Token in Go, to use the dashboard and the API")
	} else {
		advice = sendMade
		logger.Info("admin.token_stored", "file", path, "hint", "sign in to the dashboard with the text in this file")
	}
	// Any other output may be collected.
	if signIn != nil && term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprintln(os.Stderr, signIn(token))
	}
	return token, advice
}

// signInAt returns the line for a dashboard at a known address. A browser keeps the link's fragment
// to itself, so the token reaches no access log.
func signInAt(address string) func(token string) string {
	return func(token string) string { return "Sign in to the dashboard: http://" + address + "/#token=" + token }
}

// signInBelow returns the line for a dashboard in a server whose address only its owner knows.
func signInBelow(prefix string) func(token string) string {
	return func(token string) string {
		return "Sign in to the dashboard: add " + prefix + "/#token=" + token + " to this server's address"
	}
}
