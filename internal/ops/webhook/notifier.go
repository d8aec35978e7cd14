package webhook

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
)

const (
	checkInterval = 10 * time.Second
	// openAfter keeps a restart or a reconnect from being announced. It spans three checks.
	openAfter = 2*checkInterval - time.Second
	// endAfter keeps a problem that comes and goes from being announced again and again.
	endAfter = time.Minute

	// maxOpen bounds the stored problems. Further ones are announced when others have ended.
	maxOpen = 200
)

// notifier serves one webhook. Only the goroutine of run uses it.
type notifier struct {
	service *host.Service
	poster  poster
	ledger  *ledger

	// These have a time for each problem id, and start empty when a host takes the lease.
	listedSince map[string]time.Time
	absentSince map[string]time.Time
	hidden      hiddenProblems

	failing bool
}

// run follows reloads that change the URL.
func run(ctx context.Context, s *host.Service, client *http.Client) error {
	var n *notifier
	defer func() { n.close(ctx) }()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		url := s.Config().NotifyURL
		if n != nil && n.poster.url != url {
			n.close(ctx)
			n = nil
		}
		if url == "" {
			continue
		}
		if n == nil {
			n = &notifier{service: s, poster: poster{client: client, url: url}, ledger: newLedger(s, url)}
			n.forget()
		}
		n.round(ctx)
	}
}

func (n *notifier) forget() {
	n.listedSince = map[string]time.Time{}
	n.absentSince = map[string]time.Time{}
	n.hidden = hiddenProblems{lastAt: map[string]time.Time{}}
}

func (n *notifier) close(ctx context.Context) {
	if n != nil {
		n.ledger.release(ctx)
	}
}

func (n *notifier) round(ctx context.Context) {
	if !n.ledger.takeLease(ctx) {
		n.forget()
		return
	}
	now := time.Now()
	summary := status.Check(ctx, n.service, nil)
	if ctx.Err() != nil {
		return
	}
	n.hidden.update(ctx, n.ledger, status.Hidden(summary), now)
	n.open(summary, now)
	n.end(summary, now)
	n.ledger.save(ctx)
	n.send(ctx)
	n.ledger.save(ctx)
}

// open adds the problems that have lasted long enough to the ledger.
func (n *notifier) open(summary status.Summary, now time.Time) {
	before := n.listedSince
	n.listedSince = map[string]time.Time{}
	for _, problem := range summary.Problems {
		since, listed := before[problem.ID]
		if !listed {
			since = now
		}
		n.listedSince[problem.ID] = since
		_, wasHidden := n.hidden.lastAt[problem.ID]
		_, isOpen := n.ledger.entries[problem.ID]
		isNew := !isOpen && !wasHidden && now.Sub(since) >= openAfter
		if isNew && problem.Kind != status.KindNotifyFailing && len(n.ledger.entries) < maxOpen {
			n.ledger.put(entry{Problem: problem, OpenedAt: since.UTC()})
		}
	}
}

// end marks the problems that are gone. One that is hidden or could not be checked is not gone.
func (n *notifier) end(summary status.Summary, now time.Time) {
	before := n.absentSince
	n.absentSince = map[string]time.Time{}
	for id, e := range n.ledger.entries {
		_, listed := n.listedSince[id]
		if listed || n.hidden.lastAt[id].Equal(now) || status.MayHaveMissed(summary, e.Kind) || !e.EndedAt.IsZero() {
			continue
		}
		since, absent := before[id]
		if !absent {
			since = now
		}
		n.absentSince[id] = since
		if now.Sub(since) >= endAfter {
			e.EndedAt = since.UTC()
			n.ledger.put(e)
		}
	}
}

// send posts the pending messages, the oldest first. It starts none after postTimeout, so that the round
// ends within the lease.
func (n *notifier) send(ctx context.Context) {
	entries := slices.SortedFunc(maps.Values(n.ledger.entries), func(a, b entry) int {
		if !a.OpenedAt.Equal(b.OpenedAt) {
			return a.OpenedAt.Compare(b.OpenedAt)
		}
		return strings.Compare(a.ID, b.ID)
	})
	began := time.Now()
	var failure error
	for _, e := range entries {
		if time.Since(began) >= postTimeout {
			break
		}
		err := n.sendNext(ctx, e)
		if err == nil {
			continue
		}
		failure = err
		if !errors.Is(err, errRefused) { // Otherwise the next message may still be taken.
			break
		}
	}
	if ctx.Err() == nil {
		n.report(ctx, failure)
	}
}

// sendNext posts the next message about a problem, if there is one.
func (n *notifier) sendNext(ctx context.Context, e entry) error {
	if !e.Announced {
		if err := n.poster.post(ctx, newMessage(e, stateOpen)); err != nil {
			return err
		}
		e.Announced = true
		n.ledger.put(e)
		return nil
	}
	if e.EndedAt.IsZero() {
		return nil
	}
	if err := n.poster.post(ctx, newMessage(e, stateEnded)); err != nil {
		return err
	}
	n.ledger.remove(e.ID)
	return nil
}

// report logs the start and the end of a webhook's failure, and makes it a problem meanwhile.
func (n *notifier) report(ctx context.Context, failure error) {
	log := n.service.Logger()
	if failure == nil {
		if n.failing {
			log.Info("notify.recovered")
		}
		n.failing = false
		return
	}
	if !n.failing {
		log.Error("notify.failed", "error", host.Masked(failure))
	}
	n.failing = true
	_ = status.ReportNotifyError(ctx, n.ledger.store(), n.ledger.topic.Name, failure, leaseTime) // The store logs its outages.
}
