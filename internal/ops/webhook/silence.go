package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/state"
)

// maxSilence keeps a silence from being forgotten for good.
const maxSilence = entryLifetime

// silence stops the posts about an incident. It is stored beside the entries, which only the sender may write.
type silence struct {
	// Seen is the incident as the operator saw it.
	Seen   entry         `json:"seen"`
	Length time.Duration `json:"length"`
	// IsPlanned means that no problem had the id of Seen. The silence then covers all ids that start with it.
	IsPlanned bool `json:"planned,omitempty"`

	// until is on the reader's clock.
	until time.Time
}

// silencesOf leaves out the queues of a Go worker, which an operator's program need not have.
func silencesOf(url string) state.Topic {
	sum := sha256.Sum256([]byte(url))
	return state.Topic{Kind: "notify_silence", Name: hex.EncodeToString(sum[:12])}
}

func readSilences(ctx context.Context, store *state.Store, topic state.Topic) (all []silence, _ error) {
	reports, err := state.ReadReports[silence](ctx, store, topic)
	for _, report := range reports {
		report.Value.until = time.Now().Add(report.Value.Length - report.Age)
		all = append(all, report.Value)
	}
	return all, err
}

func (s silence) covers(e entry) bool {
	if !time.Now().Before(s.until) {
		return false
	}
	if !s.IsPlanned {
		return slices.ContainsFunc(s.Seen.Members, e.has)
	}
	// An incident may include the effects of a planned problem, but no other problem of its kind.
	isPlanned := func(id string) bool { return strings.HasPrefix(id+":", s.Seen.ID+":") }
	isUnplanned := func(id string) bool { return kindOf(id) == s.Seen.Kind && !isPlanned(id) }
	return slices.ContainsFunc(e.Members, isPlanned) && !slices.ContainsFunc(e.Members, isUnplanned)
}

func kindOf(problemID string) string {
	kind, _, _ := strings.Cut(problemID, ":")
	return kind
}

// Silence stops the posts about the incident that has a problem, and returns it. A length of 0 lifts its silence.
// If no problem has the id, the silence is for a planned one, and the result has no Problems.
func Silence(ctx context.Context, deps *Deps, problemID string, length time.Duration) (none status.Incident, _ error) {
	url := deps.Config().NotifyURL
	if url == "" {
		return none, errNoWebhook
	}
	if length != 0 && (length < time.Second || length > maxSilence) {
		return none, host.Errorf(host.ErrInvalid, "a silence lasts from a second to 30 days, and 0 lifts it")
	}
	store, _, err := deps.Stores.FleetStore()
	if err != nil {
		return none, err
	}
	earlier, err := readSilences(ctx, store, silencesOf(url))
	if err != nil {
		return none, fmt.Errorf("a silence needs the state store: %w", err)
	}
	problems, err := findIncident(ctx, deps, store, problemID)
	if err != nil {
		return none, err
	}
	next := silence{Length: length, IsPlanned: len(problems) == 0}
	if next.IsPlanned {
		planned, err := plannedProblem(deps.Config(), problemID)
		if err != nil {
			return none, err
		}
		problems = []status.Problem{planned}
	}
	next.Seen = newEntry(problems, time.Now(), time.Now())
	next.Seen.Problem = status.WithoutDetails(next.Seen.Problem)
	if next.IsPlanned || slices.ContainsFunc(problems, status.IsTotal) { // Becoming critical would be no news.
		next.Seen.Severity = status.Critical
	}
	err = store.WriteReport(ctx, silencesOf(url), next.Seen.ID, length, next)
	for _, other := range earlier {
		isReplaced := other.Seen.ID != next.Seen.ID && other.covers(next.Seen) && (length == 0 || !other.IsPlanned)
		if err == nil && isReplaced {
			err = store.WriteReport(ctx, silencesOf(url), other.Seen.ID, 0, nil)
		}
	}
	incident := status.NewIncident(problems)
	if next.IsPlanned {
		incident.Problems = []string{}
	}
	if length > 0 {
		incident.SilencedUntil = time.Now().Add(length)
	}
	return incident, err
}

// plannedProblem refuses an id that no problem of this config can start with, so that a typo is noticed.
func plannedProblem(cfg *config.Config, id string) (status.Problem, error) {
	subjects := []string{"state", "tracking"}
	for _, p := range cfg.Processes {
		subjects = append(subjects, p.Name)
	}
	for _, t := range cfg.Transports {
		subjects = append(subjects, t.Name)
	}
	for _, schedule := range cfg.Schedules {
		subjects = append(subjects, schedule.Name)
	}
	kind := kindOf(id)
	isOfSubject := func(subject string) bool { return strings.HasPrefix(id+":", kind+":"+subject+":") }
	if !slices.Contains(status.Kinds(), kind) || (id != kind && !slices.ContainsFunc(subjects, isOfSubject)) {
		return status.Problem{}, host.Errorf(host.ErrInvalid, "no current problem has the id %q; the command status lists the ids. "+
			"For a planned one, give its kind, alone or with a process, transport, store or schedule, as in no_worker:orders", id)
	}
	return status.Problem{ID: id, Kind: kind, Severity: status.Warning, Message: "no such problem exists yet", Page: "#/"}, nil
}

// findIncident also takes the id of a post, whose first problem may be gone.
func findIncident(ctx context.Context, deps *Deps, store *state.Store, id string) ([]status.Problem, error) {
	stored, err := state.ReadReports[entry](ctx, store, entriesOf(deps.Settings, deps.Config().NotifyURL))
	if err != nil {
		return nil, err
	}
	wanted := entry{Members: []string{id}}
	for _, report := range stored {
		if report.Value.has(id) {
			wanted = report.Value
		}
	}
	return wanted.currentProblems(status.Check(ctx, deps.Status, nil).Problems), nil
}

// currentProblems returns those of the incidents to which a member of the entry belongs.
func (e *entry) currentProblems(all []status.Problem) (own []status.Problem) {
	for _, incident := range status.Group(all) {
		if e.hasAny(incident) {
			own = append(own, incident...)
		}
	}
	return own
}

// loadSilences reads ahead of need, because a silence may be for an outage of the store. The known ones then stay in force.
func (l *ledger) loadSilences(ctx context.Context) {
	if l.store().Responsive() != nil {
		return
	}
	current, err := readSilences(ctx, l.store(), l.silenceTopic)
	if err == nil {
		l.silences = current
	}
}

func (l *ledger) isSilenced(e entry) bool {
	return slices.ContainsFunc(l.silences, func(s silence) bool { return s.covers(e) })
}

// endSilences lifts the silence of each incident that has got worse, and has that posted.
func (n *notifier) endSilences(ctx context.Context, all []status.Problem, now time.Time) {
	l := n.ledger
	for _, e := range l.entries {
		i := slices.IndexFunc(l.silences, func(s silence) bool { return s.covers(e) })
		if i < 0 {
			continue
		}
		seen, isPlanned := l.silences[i].Seen, l.silences[i].IsPlanned
		problems := e.currentProblems(all)
		if len(problems) > 0 && !e.Announced { // The post that follows the silence needs current figures.
			e.describe(problems, now)
			l.put(e)
		}
		if len(problems) == 0 || isPlanned || !seen.isExceededBy(problems) {
			continue
		}
		l.silences = slices.Delete(l.silences, i, i+1)
		err := l.store().WriteReport(ctx, l.silenceTopic, seen.ID, 0, nil)
		// A silence that the store keeps comes back in each round, which must not repeat the post.
		if err == nil && e.Announced {
			e.describe(problems, now)
			e.Pending = eventWorse
			l.put(e)
		}
	}
}
