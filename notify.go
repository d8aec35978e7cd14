package consumer

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WithNotify makes a Worker post JSON to a webhook, such as that of Slack or Mattermost, when an
// incident of [Client.Status] opens, gets worse or ends. An empty url turns that off.
//
//go:noinline
func WithNotify(url string) Option {
	return extension(func(o *opener) {
		o.notify.url = &url
		o.notifier = wiring.Notifications(nil)
	})
}

// WithNotifyDetails lets the posts of [WithNotify] quote errors, keys and job ids, which may name your customers.
func WithNotifyDetails() Option {
	return func(s *settings) { s.notify.details = new(true) }
}

// WithoutNotifyDetails keeps errors, keys and job ids out of the posts of [WithNotify]. That is the default,
// so it only overrides an earlier option or a config file.
func WithoutNotifyDetails() Option {
	return func(s *settings) { s.notify.details = new(false) }
}

// NotifyFormat describes the posts of [WithNotify]. Every field is optional.
type NotifyFormat struct {
	// Name is that of the deployment. The default is the first queue.
	Name string
	// Dashboard is the URL at which people open the dashboard.
	Dashboard string
	// Body replaces the usual JSON. Its strings are templates, as in {"content": "{{.text}}"}.
	Body string
	// Severity is the least that is posted: "warning", the default, or "critical".
	Severity string
}

// WithNotifyFormat sets what the config keys notify.name, notify.dashboard, notify.body and notify.severity set.
// It links text/template, which makes a program much larger.
func WithNotifyFormat(format NotifyFormat) Option {
	return func(s *settings) {
		s.notify.format = &format
		s.notify.parseBody = parseNotifyBody
	}
}

// notifySettings replace those of a config file, unless they are nil.
type notifySettings struct {
	url     *string
	details *bool
	format  *NotifyFormat
	// parseBody is set with format, so that other programs do not link text/template.
	parseBody func(text string) (config.NotifyBody, error)
}

func parseNotifyBody(text string) (config.NotifyBody, error) {
	return config.NewNotifyBody(text), config.CheckNotifyBody(text)
}

func (o *opener) configureNotify(cfg *config.Config) error {
	if url := o.notify.url; url != nil {
		if err := config.CheckNotifyURL(*url); err != nil {
			return core.Setupf("the URL of WithNotify %s", err)
		}
		cfg.NotifyURL = *url
	}
	if o.notify.details != nil {
		cfg.NotifyDetails = *o.notify.details
	}
	format := o.notify.format
	if format == nil {
		return nil
	}
	if err := config.CheckNotifyURL(format.Dashboard); err != nil {
		return core.Setupf("NotifyFormat.Dashboard %s", err)
	}
	body, err := o.notify.parseBody(format.Body)
	if err != nil {
		return core.Setupf("NotifyFormat.Body %s", err)
	}
	if format.Severity != "" && format.Severity != status.Warning && format.Severity != status.Critical {
		return core.Setupf("NotifyFormat.Severity must be warning or critical, not %q", format.Severity)
	}
	cfg.NotifyFormat = config.NotifyFormat{Name: format.Name, Dashboard: format.Dashboard, Body: body, Severity: format.Severity}
	return nil
}
