package config

import (
	"errors"
	"net/url"

	"github.com/goconsumer/consumer/transport/schema"
)

func notifyKey() schema.Key {
	return schema.Key{Name: "notify", Doc: "Post a message when an incident of `consumer status` opens, gets worse or ends.", Keys: []schema.Key{
		{Name: "url", Type: schema.Checked(CheckNotifyURL), Secret: true, Doc: "Webhook that takes JSON, such as that of Slack or Mattermost. An empty URL turns notifications off."},
		{Name: "details", Type: schema.Bool(), Default: true, Doc: "With false, a post names the kind of problem, its processes and its job type, but no job id, key or error."},
	}}
}

func (l *loader) loadNotify() {
	l.config.NotifyURL = get[string](l.root, "notify.url")
	l.config.NotifyOmitsDetails = !get[bool](l.root, "notify.details")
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
