package webhook

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// maxTextBytes is the limit of Discord.
	maxTextBytes = 2000
	maxNameRunes = 50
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
	ID         string    `json:"id"`
	State      string    `json:"state"`
	Event      string    `json:"event"`
	Problems   []string  `json:"problems,omitempty"`
	Kind       string    `json:"kind"`
	Severity   string    `json:"severity"`
	Subject    string    `json:"subject,omitempty"`
	Processes  []string  `json:"processes,omitempty"`
	Message    string    `json:"message"`
	Remedy     string    `json:"remedy"`
	Command    string    `json:"command"`
	OpenedAt   time.Time `json:"opened_at"`
	EndedAt    time.Time `json:"ended_at,omitzero"`
	Host       string    `json:"host"`
	Deployment string    `json:"deployment"`
	Link       string    `json:"link,omitempty"`
	Text       string    `json:"text"`

	format config.NotifyFormat
	title  string
}

// origin is what a post says about its sender.
type origin struct {
	format     config.NotifyFormat
	deployment string
	machine    string
}

func originOf(settings *host.Settings) origin {
	cfg := settings.Config()
	o := origin{format: cfg.NotifyFormat, deployment: cfg.NotifyFormat.Name, machine: settings.Machine()}
	if o.deployment == "" && len(cfg.Processes) > 0 {
		o.deployment = cfg.Destinations()[0].Queue
	}
	return o
}

func (o origin) message(e entry, event string) message {
	m := message{
		ID: e.ID, State: stateOpen, Event: event, Problems: e.Problems, Kind: e.Kind, Severity: e.Severity, Subject: e.Subject,
		Processes: e.Processes, Message: e.Message, Remedy: e.Remedy, Command: e.Command, OpenedAt: e.OpenedAt,
		Host: o.machine, Deployment: o.deployment, format: o.format,
	}
	if e.OpenedAs != nil {
		m.format.Name = *e.OpenedAs
	}
	if o.format.Dashboard != "" {
		address, _, _ := strings.Cut(o.format.Dashboard, "#")
		m.Link = strings.TrimSuffix(address, "/") + "/" + shortPage(e.Page)
	}
	heading := map[string]string{eventOpened: "Problem", eventWorse: "Worse", eventReminder: "Still open"}[event]
	m.title = fmt.Sprintf("%s (%s): `%s`", heading, e.Severity, e.Kind)
	lines := []string{e.Message, "fix: " + e.Remedy, "run: " + e.Command, "id: " + e.ID}
	if event == eventEnded {
		m.State = stateEnded
		m.EndedAt = e.EndedAt
		m.title = fmt.Sprintf("Ended after %s: `%s`", e.EndedAt.Sub(e.OpenedAt).Round(time.Second), e.Kind)
		lines = []string{"was: " + e.Message}
	}
	if m.Deployment != "" {
		m.title += " in `" + strings.Map(defuse, errtext.CutRunes(m.Deployment, maxNameRunes)) + "`"
	}
	room := maxTextBytes - len(m.title) - len(m.Link) - len("\n\n")
	block := codeBlock(append(lines, "when: "+periodOf(e), "sent by: "+m.Host), room)
	m.Text = strings.TrimSpace(m.title + "\n" + block + "\n" + m.Link)
	return m
}

// shortPage leaves out a query that would take up the post, such as a very long job id.
func shortPage(page string) string {
	if len(page) > maxTextBytes/4 {
		return "#/"
	}
	return page
}

// periodOf says when an incident was open, because a post can arrive late.
func periodOf(e entry) string {
	const layout = time.DateTime + " MST"
	if e.EndedAt.IsZero() {
		return "since " + e.OpenedAt.UTC().Format(layout)
	}
	return fmt.Sprintf("from %s until %s", e.OpenedAt.UTC().Format(layout), e.EndedAt.UTC().Format(layout))
}

// codeBlock keeps a chat from reading users' text as markup, a link or a mention. It shortens the longest lines
// until the block fits.
func codeBlock(lines []string, maxBytes int) string {
	const shortestLine = 60
	for limit := maxTextBytes; ; limit -= limit / 10 {
		block := "```\n"
		for _, line := range lines {
			block += errtext.Cut(strings.Map(defuse, line), limit) + "\n"
		}
		block += "```"
		if len(block) <= maxBytes || limit <= shortestLine {
			return block
		}
	}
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
