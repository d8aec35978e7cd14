package webhook

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
)

// postInterval is the pace that Slack allows.
const postInterval = time.Second

// sender posts the pending messages of a ledger, within the limits of the webhook.
type sender struct {
	poster poster
	ledger *ledger

	// failure is the latest error, while a message is pending.
	failure error
	// pausedUntil applies to all messages.
	pausedUntil time.Time
	refusals    int
	// setAside has the time of the next try for each entry whose own message was refused.
	setAside map[string]time.Time
}

// send posts the oldest messages first. It starts none after postTimeout, so that the round ends within the lease.
func (s *sender) send(ctx context.Context) {
	began := time.Now()
	before := s.failure
	maps.DeleteFunc(s.setAside, func(_ string, until time.Time) bool { return !until.After(began) })
	if !began.Before(s.pausedUntil) {
		if len(s.setAside) == 0 {
			s.failure = nil
		}
		s.sendUntil(ctx, began.Add(postTimeout))
	}
	if ctx.Err() == nil {
		s.report(ctx, before)
	}
}

func (s *sender) sendUntil(ctx context.Context, deadline time.Time) {
	entries := slices.SortedFunc(maps.Values(s.ledger.entries), func(a, b entry) int {
		return cmp.Or(a.OpenedAt.Compare(b.OpenedAt), cmp.Compare(a.ID, b.ID))
	})
	for _, e := range entries {
		_, isSetAside := s.setAside[e.ID]
		event := dueEvent(e)
		isUnwanted := event == eventWorse && !isWanted(s.ledger.deps.Settings, e.Severity)
		if isSetAside || isUnwanted || event == "" {
			continue
		}
		// The end of an incident that was posted closes the alert of a pager.
		if event != eventEnded && s.ledger.isSilenced(e) {
			// An incident that has gone without a post is dropped, or it would be posted when the silence ends.
			if !e.Announced && !e.AbsentSince.IsZero() {
				s.ledger.remove(e.ID)
			}
			continue
		}
		if s.pausedUntil.After(deadline) || !wait.Sleep(ctx, time.Until(s.pausedUntil)) {
			return
		}
		if !s.ledger.deps.Config().NotifyDetails && !e.IsBrief {
			// The entry is from a release or a config that has posted details.
			e.Problem = status.WithoutDetails(e.Problem)
		}
		err := s.poster.post(ctx, originOf(s.ledger.deps.Settings).message(e, event))
		s.pausedUntil = time.Now().Add(postInterval)
		if err == nil {
			s.markSent(ctx, e, event)
		} else if !s.noteFailure(e, err) {
			return
		}
	}
}

// dueEvent returns that of the next message about an entry, or "". An update is stale once the incident has ended.
func dueEvent(e entry) string {
	switch {
	case !e.Announced:
		return eventOpened
	case !e.EndedAt.IsZero():
		return eventEnded
	}
	return e.Pending
}

// markSent stores the change at once, because a host in a crash loop may not reach the end of its round.
func (s *sender) markSent(ctx context.Context, e entry, event string) {
	s.refusals = 0
	e.Announced = true
	e.Pending = ""
	if event == eventEnded {
		s.ledger.remove(e.ID)
	} else {
		s.ledger.put(e)
	}
	if s.ledger.store().Responsive() == nil {
		s.ledger.save(ctx)
	}
}

// noteFailure reports whether other messages are worth a try.
func (s *sender) noteFailure(e entry, err error) (goesOn bool) {
	s.failure = err
	answer, hasAnswered := errors.AsType[*answerError](err)
	if !hasAnswered {
		return false
	}
	pause := max(answer.retryAfter, postInterval)
	if answer.isRefusal() {
		s.refusals++
		pause = max(pause, backoff.Policy{First: time.Minute, Limit: 10 * time.Minute}.Step(s.refusals))
	}
	if answer.concernsOneMessage() {
		s.setAside[e.ID] = time.Now().Add(pause)
		return true
	}
	s.pausedUntil = time.Now().Add(pause)
	return false
}

// report logs the start and the end of a webhook's failure, and makes it a problem meanwhile.
func (s *sender) report(ctx context.Context, before error) {
	log := s.ledger.deps.Logger()
	switch {
	case s.failure == nil && before != nil:
		log.Info("notify.recovered")
	case s.failure != nil && before == nil:
		log.Error("notify.failed", "error", host.Masked(s.failure))
	}
	if s.failure != nil {
		_ = status.ReportNotifyError(ctx, s.ledger.store(), s.ledger.topic.Name, s.failure, leaseTime) // The store logs its outages.
	}
}
