package webhook

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
)

var errNoWebhook = host.Errorf(errors.ErrUnsupported, "notifications are off, because notify.url is empty")

// PostTrial posts a test incident, and then its end, which closes the alert of a pager.
func PostTrial(ctx context.Context, settings *host.Settings) error {
	if settings.Config().NotifyURL == "" {
		return errNoWebhook
	}
	p := poster{client: newClient(nil), url: settings.Config().NotifyURL}
	e := entry{OpenedAt: time.Now().UTC(), Problem: status.Problem{
		ID: "test", Kind: "test", Severity: status.Warning, Message: "this is a test of the notifications",
		Remedy: "nothing is wrong", Page: "#/", Command: "consumer status",
	}}
	if err := p.post(ctx, originOf(settings).message(e, eventOpened)); err != nil {
		return fmt.Errorf("post the test incident: %w", err)
	}
	wait.Sleep(ctx, postInterval)
	e.EndedAt = time.Now().UTC()
	if err := p.post(ctx, originOf(settings).message(e, eventEnded)); err != nil {
		return fmt.Errorf("post the end of the test incident: %w", err)
	}
	return nil
}
