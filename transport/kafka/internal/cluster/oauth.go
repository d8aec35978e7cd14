package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

const (
	tokenTimeout  = 10 * time.Second
	maxTokenBytes = 64 << 10
	// tokenReuse lets the connections that one operation opens share a run of the command.
	tokenReuse = 10 * time.Second
)

// Tokens obtains OAUTHBEARER tokens. The zero value is ready for concurrent use.
type Tokens struct {
	mu              sync.Mutex
	tokensByCommand map[string]cachedToken
}

type cachedToken struct {
	text    []byte
	expires time.Time
}

// Mechanism logs in with the token in file or, if file is empty, the one that command
// prints. Its errors never contain the token.
func (t *Tokens) Mechanism(file string, command []string, extensions map[string]string) sasl.Mechanism {
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		var text []byte
		var err error
		key := "kafka.oauth.token_file"
		if file != "" {
			text, err = os.ReadFile(file)
		} else {
			key = "kafka.oauth.token_command"
			text, err = t.run(ctx, command)
		}
		if err != nil {
			return oauth.Auth{}, fmt.Errorf("%s: %w", key, err)
		}
		words := strings.Fields(string(text))
		if len(words) != 1 || len(text) > maxTokenBytes {
			return oauth.Auth{}, fmt.Errorf("%s must yield one token of at most 64 KiB and nothing else", key)
		}
		return oauth.Auth{Token: words[0], Extensions: extensions}, nil
	})
}

func (t *Tokens) run(ctx context.Context, command []string) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := strings.Join(command, "\x00")
	if token := t.tokensByCommand[key]; time.Now().Before(token.expires) {
		return token.text, nil
	}
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	var output tokenOutput
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout = &output
	cmd.Stderr = os.Stderr
	cmd.WaitDelay = time.Second
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("run %s: %w", command[0], err)
	}
	if t.tokensByCommand == nil {
		t.tokensByCommand = map[string]cachedToken{}
	}
	t.tokensByCommand[key] = cachedToken{output, time.Now().Add(tokenReuse)}
	return output, nil
}

// tokenOutput keeps one byte more than a token may have and discards the rest.
type tokenOutput []byte

func (o *tokenOutput) Write(p []byte) (int, error) {
	*o = append(*o, p[:min(len(p), maxTokenBytes+1-len(*o))]...)
	return len(p), nil
}
