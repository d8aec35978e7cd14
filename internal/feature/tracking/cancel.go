package tracking

import (
	"cmp"
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// WantsNotices implements jobrecord.Host with the process key cancel_notices.
func (h *trackerHost) WantsNotices(name string) bool {
	process := h.feature.Config().Process(name)
	return process != nil && process.CancelNotices
}

// Release implements jobrecord.Host. It takes the jobs along the path of all changes.
func (h *trackerHost) Release(ctx context.Context, jobs []*jobrecord.Cancellation) {
	var waiting []*host.ChangedJob
	owners := map[string][]*host.ChangedJob{}
	ownerOf := map[*host.ChangedJob]*jobrecord.Cancellation{}
	var noticed []*jobrecord.Cancellation
	for _, job := range jobs {
		if job.WasWaiting {
			waiting = append(waiting, &host.ChangedJob{Old: &core.Job{ID: job.ID}})
		}
		for _, key := range job.Keys {
			jobType, uniqueKey := duplicate.SplitTyped(key.Key)
			owner := &host.ChangedJob{Old: &core.Job{ID: job.ID, Type: jobType}, MayBeRunning: true}
			_ = owner.Old.Meta.Set("uniqueKey", uniqueKey) // A string always encodes.
			owners[key.Process] = append(owners[key.Process], owner)
			ownerOf[owner] = job
		}
		if job.Envelope != nil && job.Envelope.Type != jobmeta.NoticeType && h.WantsNotices(job.Process) {
			noticed = append(noticed, job)
		}
	}
	_ = h.cancel(ctx, "", waiting) // The workers that drop the jobs make up for it.
	for process, batch := range owners {
		err := h.cancel(ctx, process, batch)
		for _, owner := range batch {
			ownerOf[owner].KeyErr = cmp.Or(ownerOf[owner].KeyErr, err)
		}
	}
	h.sendNotices(ctx, noticed)
}

func (h *trackerHost) cancel(ctx context.Context, process string, jobs []*host.ChangedJob) error {
	if len(jobs) == 0 {
		return nil
	}
	change := host.Change{Kind: host.Cancel, Place: host.InRecords, Process: process}
	return h.feature.Features.Change(ctx, change, func(path *host.Path) error { return path.Begin(ctx, jobs) })
}

// sendNotices publishes each notice alone, so that one which is too large holds back no other.
func (h *trackerHost) sendNotices(ctx context.Context, jobs []*jobrecord.Cancellation) {
	const atOnce = 32
	var calls errgroup.Group
	calls.SetLimit(atOnce)
	for _, job := range jobs {
		calls.Go(func() error {
			job.NoticeErr = h.sendNotice(ctx, job.Process, job.Envelope)
			return nil
		})
	}
	_ = calls.Wait() // Each job has its error.
}

func (h *trackerHost) sendNotice(ctx context.Context, process string, cancelled *core.Job) error {
	notice, err := core.NewJob(jobmeta.NoticeType, cancelled.Append(nil))
	if err != nil {
		return err
	}
	// The notice has the job's payload, so its record must not outlast that of the job.
	if string(cancelled.Meta.Get("removeOnComplete")) == "true" {
		_ = notice.Meta.Set("removeOnComplete", true) // A boolean always encodes.
	}
	return errors.Join(h.feature.Publishers.ForwardAlone(ctx, process, []core.Outgoing{{Job: notice}})...)
}
