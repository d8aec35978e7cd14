package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"
)

const postTimeout = 5 * time.Second

// Values of message.State.
const (
	stateOpen  = "open"
	stateEnded = "ended"
)

// errRefused is the answer of a server that works, but does not take one message.
var errRefused = errors.New("the webhook refused the message")

// message is the body of a post. Slack and Mattermost show Text and ignore the rest, so no other
// member may have a name that they use, such as type, channel or priority.
type message struct {
	ID        string    `json:"id"`
	State     string    `json:"state"`
	Kind      string    `json:"kind"`
	Severity  string    `json:"severity"`
	Subject   string    `json:"subject,omitempty"`
	Processes []string  `json:"processes,omitempty"`
	Message   string    `json:"message"`
	Remedy    string    `json:"remedy"`
	Command   string    `json:"command"`
	OpenedAt  time.Time `json:"opened_at"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	Host      string    `json:"host"`
	Text      string    `json:"text"`
}

func newMessage(e entry, state string) message {
	m := message{
		ID: e.ID, State: state, Kind: e.Kind, Severity: e.Severity, Subject: e.Subject, Processes: e.Processes,
		Message: e.Message, Remedy: e.Remedy, Command: e.Command, OpenedAt: e.OpenedAt,
	}
	m.Host, _ = os.Hostname() // The message is useful without it.
	title := fmt.Sprintf("Problem (%s): `%s`", e.Severity, e.Kind)
	lines := []string{e.Message, "fix: " + e.Remedy, "run: " + e.Command}
	if state == stateEnded {
		m.EndedAt = e.EndedAt
		title = fmt.Sprintf("Ended after %s: `%s`", e.EndedAt.Sub(e.OpenedAt).Round(time.Second), e.Kind)
		lines = []string{"was: " + e.Message}
	}
	m.Text = title + "\n" + codeBlock(append(lines, "sent by: "+m.Host))
	return m
}

// codeBlock keeps a chat from reading users' text as markup, a link or a mention.
func codeBlock(lines []string) string {
	var block strings.Builder
	block.WriteString("```\n")
	for _, line := range lines {
		block.WriteString(strings.Map(defuse, line))
		block.WriteByte('\n')
	}
	block.WriteString("```")
	return block.String()
}

// defuse replaces the characters that have a meaning even inside a code block by similar ones. Entities
// would not do: Slack decodes them there, and Mattermost does not.
func defuse(r rune) rune {
	switch {
	case r == '<':
		return '‹'
	case r == '>':
		return '›'
	case r == '`':
		return 'ˋ'
	case r == '@':
		return '＠'
	case !unicode.IsGraphic(r):
		return unicode.ReplacementChar
	}
	return r
}

// poster sends messages to one URL. Its errors leave out the URL, whose path is a secret.
type poster struct {
	client *http.Client
	url    string
}

func (p poster) post(ctx context.Context, m message) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := p.client.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer func() { _ = response.Body.Close() }()
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10) // A drained connection can be used again.
	code := response.StatusCode
	if code >= 200 && code < 300 {
		return nil
	}
	if code >= 500 || code == http.StatusTooManyRequests {
		return fmt.Errorf("the webhook answered HTTP %d", code)
	}
	return fmt.Errorf("%w with HTTP %d", errRefused, code)
}

func withoutURL(err error) error {
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		return wrapper.Err
	}
	return err
}
