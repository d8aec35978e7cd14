package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/goconsumer/consumer/internal/base/secret"
)

const maxTokenBytes = 64 << 10

// Tokens obtains OAUTHBEARER tokens. It is safe for concurrent use.
type Tokens struct {
	// Owner reports the sources that fail.
	Owner *secret.Credentials
	// sessions has a *sessions for each file and command, which processes share.
	sessions sync.Map
}

// Mechanism logs in with the token in file or, if file is empty, the one that command
// prints. Its errors never contain the token.
func (t *Tokens) Mechanism(file string, command []string, extensions map[string]string) sasl.Mechanism {
	source := secret.FromFile(t.Owner, "kafka.oauth.token_file", file, parseToken)
	if file == "" {
		source = secret.FromCommand(t.Owner, "kafka.oauth.token_command", command, parseToken)
	}
	stored, _ := t.sessions.LoadOrStore(fmt.Sprintf("%q %q", file, command), newSessions(func(ctx context.Context) (secret.Login, error) {
		token, err := source.Get(ctx)
		return secret.Login{Password: token}, err
	}))
	shared := stored.(*sessions)
	return tokenMechanism{sessions: shared, Mechanism: oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		login, err := shared.logIn(ctx)
		return oauth.Auth{Token: login.Password, Extensions: extensions}, err
	})}
}

type tokenMechanism struct {
	sasl.Mechanism
	sessions *sessions
}

func parseToken(text string) (string, error) {
	words := strings.Fields(text)
	if len(words) != 1 || len(text) > maxTokenBytes {
		return "", errors.New("it must yield one token of at most 64 KiB and nothing else")
	}
	return words[0], nil
}
