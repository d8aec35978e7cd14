package tracking

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/recordlink"
)

// notifier implements the process key cancel_notices.
type notifier struct{ service *host.Service }

func (n notifier) Wants(name string) bool {
	process := n.service.Config().Process(name)
	return process != nil && process.CancelNotices
}

func (n notifier) Notify(ctx context.Context, process string, cancelled *core.Job) error {
	if cancelled.Type == recordlink.NoticeType {
		return nil
	}
	notice, err := core.NewJob(recordlink.NoticeType, cancelled.Append(nil))
	if err != nil {
		return err
	}
	// The notice has the job's payload, so its record must not outlast that of the job.
	if string(cancelled.Meta.Get("removeOnComplete")) == "true" {
		_ = notice.Meta.Set("removeOnComplete", true) // A boolean always encodes.
	}
	return errors.Join(n.service.ForwardAlone(ctx, process, []core.Outgoing{{Job: notice}})...)
}
