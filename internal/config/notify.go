package config

import (
	"errors"
	"net/url"

	"github.com/goconsumer/consumer/internal/base/jsontemplate"
	"github.com/goconsumer/consumer/transport/schema"
)

// NotifyFormat has the keys of the same names in the notify section.
type NotifyFormat struct {
	Name      string
	Dashboard string
	Body      NotifyBody // It may hold a secret. nil means the usual body.
	Severity  string     // "" means warning.
}

// NotifyBody is the template of notify.body. It is an interface, so that only the callers of NewNotifyBody
// link text/template, with which the linker keeps the unused methods of the whole program.
type NotifyBody interface {
	Render(values map[string]string) ([]byte, error)
}

// NewNotifyBody returns nil for the empty text.
func NewNotifyBody(text string) NotifyBody {
	if text == "" {
		return nil
	}
	return jsontemplate.Document(text)
}

// NotifyValues are the names that the template of notify.body may use.
var NotifyValues = []string{
	"key", "id", "event", "ended", "kind", "severity", "subject", "deployment", "host", "title", "message", "remedy", "command", "link", "opened_at", "text",
}

func notifyKey() schema.Key {
	return schema.Key{Name: "notify", Doc: "Post a message when an incident of `consumer status` opens, gets worse or ends.", Keys: []schema.Key{
		{Name: "url", Type: schema.Checked(CheckNotifyURL), Secret: true, Doc: "Webhook that takes JSON, such as that of Slack or Mattermost. An empty URL turns notifications off."},
		{Name: "severity", Type: schema.Enum("warning", "critical"), Default: "warning", Doc: "The lowest severity that is posted. Once an incident has been posted, its end is posted too, even if its severity has fallen."},
		{Name: "details", Type: schema.Bool(), Default: false, Doc: "Let posts quote errors, keys and job ids, which may name your customers."},
		{Name: "name", Type: schema.String(), Doc: "The deployment's name in each post, such as shop-production. The default is the queue of the first process."},
		{Name: "dashboard", Type: schema.Checked(CheckNotifyURL), Doc: "The URL at which people open the dashboard. Each post then links to the page for its problem."},
		{Name: "body", Type: schema.Checked(CheckNotifyBody), Secret: true, Doc: "JSON to post in place of the usual body. Its strings are [templates](monitoring.md#the-body-of-a-post)."},
	}}
}

func (l *loader) loadNotify() {
	l.config.NotifyURL = get[string](l.root, "notify.url")
	l.config.NotifyDetails = get[bool](l.root, "notify.details")
	l.config.NotifyFormat = NotifyFormat{
		Name:      get[string](l.root, "notify.name"),
		Dashboard: get[string](l.root, "notify.dashboard"),
		Body:      NewNotifyBody(get[string](l.root, "notify.body")),
		Severity:  get[string](l.root, "notify.severity"),
	}
}

// CheckNotifyBody accepts a template and the empty text. It tries empty and other values, to reach both sides of a condition.
func CheckNotifyBody(text string) error {
	if text == "" {
		return nil
	}
	for _, sample := range []string{"", "sample"} {
		values := map[string]string{}
		for _, name := range NotifyValues {
			values[name] = sample
		}
		if _, err := NewNotifyBody(text).Render(values); err != nil {
			return err
		}
	}
	return nil
}

// CheckNotifyURL accepts an HTTP URL and the empty text. Its error does not quote the URL, whose path is a secret.
func CheckNotifyURL(text string) error {
	if text == "" {
		return nil
	}
	parsed, err := url.Parse(text)
	if err != nil || parsed.Host == "" || (parsed.Scheme != "http" && parsed.Scheme != "https") {
		return errors.New("must be a URL that starts with https:// or http://")
	}
	return nil
}
