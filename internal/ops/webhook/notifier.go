package webhook

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
)

const (
	checkInterval = 10 * time.Second
	// firstCheckAfter is short, because the only host may be in a crash loop.
	firstCheckAfter = time.Second
	// openAfter keeps a restart or a reconnect from being announced. It spans three checks.
	openAfter = 2*checkInterval - time.Second
	// endAfter keeps a problem that comes and goes from being announced again and again.
	endAfter = time.Minute

	// maxOpen bounds the stored incidents. Further ones are announced when others have ended.
	maxOpen = 200
)

// notifier serves one webhook. Only the goroutine of Run uses it.
type notifier struct {
	deps   *Deps
	ledger *ledger
	sender sender

	// These start empty when a host takes the lease. listedSince has a time for each problem.
	listedSince map[string]time.Time
	hidden      hiddenProblems
}

func newNotifier(deps *Deps, p poster) *notifier {
	n := &notifier{deps: deps, ledger: newLedger(deps, p.url)}
	n.sender = sender{poster: p, ledger: n.ledger, setAside: map[string]time.Time{}}
	n.forget()
	return n
}

// Run serves the config's notify.url until ctx ends, and follows reloads that change it. Feature calls it for a host.
func Run(ctx context.Context, deps *Deps, transport http.RoundTripper) {
	client := newClient(transport)
	var n *notifier
	defer func() { n.close(ctx) }()
	next := time.Now().Add(firstCheckAfter)
	for wait.Sleep(ctx, time.Until(next)) {
		next = time.Now().Add(checkInterval)
		url := deps.Config().NotifyURL
		if n != nil && n.sender.poster.url != url {
			n.close(ctx)
			n = nil
		}
		if url == "" {
			continue
		}
		if n == nil {
			n = newNotifier(deps, poster{client: client, url: url})
		}
		n.round(ctx)
	}
}

func (n *notifier) forget() {
	n.listedSince = map[string]time.Time{}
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
		n.ledger.loadSilences(ctx) // This host may have to send without the store.
		return
	}
	now := time.Now()
	summary := status.Check(ctx, n.deps.Status, status.SharedSampler(n.deps.Status))
	if ctx.Err() != nil {
		return
	}
	if !n.deps.Config().NotifyDetails {
		// This keeps the details out of the stored entries too.
		for i, problem := range summary.Problems {
			summary.Problems[i] = status.Brief(problem)
		}
	}
	n.hidden.update(ctx, n.ledger, status.Hidden(summary), now)
	n.noteListed(summary, now)
	others := n.follow(status.Without(summary, []string{status.KindNotifyFailing}).Problems, now)
	n.open(others, now)
	n.end(summary, now)
	n.ledger.loadSilences(ctx)
	n.endSilences(ctx, summary.Problems, now)
	n.ledger.save(ctx)
	n.sender.send(ctx)
}

func (n *notifier) noteListed(summary status.Summary, now time.Time) {
	before := n.listedSince
	n.listedSince = map[string]time.Time{}
	for _, problem := range summary.Problems {
		n.listedSince[problem.ID] = cmp.Or(before[problem.ID], now)
	}
}

// isWanted reports whether the config asks for posts of a severity.
func isWanted(settings *host.Settings, severity string) bool {
	return severity == status.Critical || settings.Config().NotifyFormat.Severity != status.Critical
}

// isWorthAPost is false for a problem that may be a blip, or the aftermath of another one.
func (n *notifier) isWorthAPost(p status.Problem, now time.Time) bool {
	_, wasHidden := n.hidden.lastAt[p.ID]
	hasLasted := status.HasLasted(p) || now.Sub(n.listedSince[p.ID]) >= max(openAfter, status.Patience(p))
	return hasLasted && !wasHidden && isWanted(n.deps.Settings, p.Severity)
}

// follow gives each open incident its current problems, and returns the others. A problem stays with the incident
// that it has joined, even if its cause changes.
func (n *notifier) follow(problems []status.Problem, now time.Time) (others []status.Problem) {
	// These have the id of an entry.
	byProblem, byIncident := map[string]string{}, map[string]string{}
	for id, e := range n.ledger.entries {
		if !e.EndedAt.IsZero() {
			continue
		}
		byIncident[e.Incident] = id
		for _, p := range problems {
			if e.has(p.ID) {
				byProblem[p.ID] = id
				byIncident[p.Incident] = id
			}
		}
	}
	current := map[string][]status.Problem{}
	for _, p := range problems {
		id, isMember := byProblem[p.ID]
		if !isMember {
			id = byIncident[p.Incident]
		}
		if id == "" {
			others = append(others, p)
		} else if isMember || n.isWorthAPost(p, now) {
			current[id] = append(current[id], p)
		}
	}
	for id, own := range current {
		e := n.ledger.entries[id]
		if e.follow(own, now) {
			n.ledger.put(e)
		}
	}
	return others
}

// open adds each incident of which a problem has lasted long enough.
func (n *notifier) open(problems []status.Problem, now time.Time) {
	for _, group := range status.Group(problems) {
		i := slices.IndexFunc(group, func(p status.Problem) bool { return n.isWorthAPost(p, now) })
		_, isEnding := n.ledger.entries[group[0].ID]
		if i >= 0 && !isEnding && len(n.ledger.entries) < maxOpen {
			e := newEntry(group, n.listedSince[group[i].ID], now)
			e.OpenedAs = new(n.deps.Config().NotifyFormat.Name)
			n.ledger.put(e)
		}
	}
}

// end marks the incidents whose problems are all gone. One that is hidden or could not be checked is not gone.
func (n *notifier) end(summary status.Summary, now time.Time) {
	mayExist := func(id string) bool {
		_, listed := n.listedSince[id]
		return listed || n.hidden.lastAt[id].Equal(now) || status.MayHaveMissed(summary, kindOf(id))
	}
	for id, e := range n.ledger.entries {
		if !e.EndedAt.IsZero() {
			continue
		}
		before := e.AbsentSince
		e.AbsentSince = cmp.Or(before, now.UTC())
		if mayExist(id) || slices.ContainsFunc(e.Members, mayExist) {
			e.AbsentSince = time.Time{}
		} else if now.Sub(e.AbsentSince) >= endAfter {
			e.EndedAt = e.AbsentSince
		}
		if !e.AbsentSince.Equal(before) || !e.EndedAt.IsZero() {
			n.ledger.put(e)
		}
	}
}
