package webhook

import (
	"fmt"
	"os"
	"strings"
	"time"
	"unicode"
)

// Values of message.State.
const (
	stateOpen  = "open"
	stateEnded = "ended"
)

// Values of message.Event. All but the last have the state open.
const (
	eventOpened   = "opened"
	eventWorse    = "worse"
	eventReminder = "reminder"
	eventEnded    = "ended"
)

// message is the body of a post. Slack and Mattermost show Text and ignore the rest, so no other
// member may have a name that they use, such as type, channel or priority.
type message struct {
	ID        string    `json:"id"`
	State     string    `json:"state"`
	Event     string    `json:"event"`
	Problems  []string  `json:"problems,omitempty"`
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

func newMessage(e entry, event string) message {
	m := message{
		ID: e.ID, State: stateOpen, Event: event, Problems: e.Problems, Kind: e.Kind, Severity: e.Severity, Subject: e.Subject,
		Processes: e.Processes, Message: e.Message, Remedy: e.Remedy, Command: e.Command, OpenedAt: e.OpenedAt,
	}
	m.Host, _ = os.Hostname() // The message is useful without it.
	heading := map[string]string{eventOpened: "Problem", eventWorse: "Worse", eventReminder: "Still open"}[event]
	title := fmt.Sprintf("%s (%s): `%s`", heading, e.Severity, e.Kind)
	lines := []string{e.Message, "fix: " + e.Remedy, "run: " + e.Command}
	if event == eventEnded {
		m.State = stateEnded
		m.EndedAt = e.EndedAt
		title = fmt.Sprintf("Ended after %s: `%s`", e.EndedAt.Sub(e.OpenedAt).Round(time.Second), e.Kind)
		lines = []string{"was: " + e.Message}
	}
	m.Text = title + "\n" + codeBlock(append(lines, "when: "+periodOf(e), "sent by: "+m.Host))
	return m
}

// periodOf says when an incident was open, because a post can arrive late.
func periodOf(e entry) string {
	const layout = time.DateTime + " MST"
	if e.EndedAt.IsZero() {
		return "since " + e.OpenedAt.UTC().Format(layout)
	}
	return fmt.Sprintf("from %s until %s", e.OpenedAt.UTC().Format(layout), e.EndedAt.UTC().Format(layout))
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
