package combination

import (
	"context"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// stampsKey is the member of meta to which the publish middleware adds one character.
const stampsKey = "stamps"

// failureReport is one call of the callback for final failures.
type failureReport struct {
	Identity string
	Host     int
}

// hooks is the feature that adds a Go program's publish middleware, and its callback for final failures.
func hooks(hostID int, send func(report)) sim.Feature {
	return func(s *sim.Service) (host.Attachment, error) {
		s.Hooks.UseForPublishing(stamp)
		s.Hooks.OnFinalFailure(func(_ context.Context, failure core.FinalFailure) {
			if failure.Job.Type != noticeType {
				send(report{Failure: &failureReport{Identity: identityOf(failure.Job), Host: hostID}})
			}
		})
		return host.Attachment{}, nil
	}
}

func stamp(next host.PublishFunc) host.PublishFunc {
	return func(ctx context.Context, jobs []host.NewJob) error {
		for _, job := range jobs {
			err := job.Meta.Set(stampsKey, job.Meta.String(stampsKey)+"x")
			if err != nil {
				return err
			}
		}
		return next(ctx, jobs)
	}
}

func stampsOf(job *core.Job) int { return strings.Count(job.Meta.String(stampsKey), "x") }

// middlewareSeesEachJobOnce covers workflow steps too, and the deliveries after a retry, a move or a replay.
func (m model) middlewareSeesEachJobOnce() {
	if !m.hasHooks {
		return
	}
	for _, p := range slices.Concat(m.publishes, m.stepPublishes) {
		want := 1
		if m.has(func(e *event) bool { return e.is(actForeign) && e.job == p.jobSpec }) {
			want = 0
		}
		for _, h := range p.holds {
			m.expect(p, h.stamps == want, "%s has passed the middleware %d times, want %d", p, h.stamps, want)
		}
	}
}

// finalFailuresAreReported wants a report for each dead letter, and none without a final failure on its host.
func (m model) finalFailuresAreReported() {
	if !m.hasHooks {
		return
	}
	for _, p := range slices.Concat(m.publishes, m.stepPublishes) {
		for _, hostID := range p.reportedBy {
			reports := filter(p.reportedBy, func(other int) bool { return other == hostID })
			failures := filter(p.holds, func(h *hold) bool {
				isUnconfirmed := h.outcome == "" || h.outcome == core.OutcomeReleased
				mayHaveFailed := isUnconfirmed && m.mayBeRedelivered(h) != ""       // The report precedes the confirmation.
				mayHaveFailed = mayHaveFailed || h.reason == jobrun.ReasonCancelled // It also precedes a late cancellation.
				return h.host == hostID && (h.hasFailedForGood() || mayHaveFailed)
			})
			m.expect(p, len(reports) <= len(failures), "host %d has reported %s %d times, for %d final failures", hostID, p, len(reports), len(failures))
		}
		if m.dead[p.identity] {
			m.expect(p, len(p.reportedBy) > 0, "%s is a dead letter, but was not reported", p)
		}
	}
}

func (h *hold) hasFailedForGood() bool {
	return h.outcome == core.OutcomeDead || h.reason == jobrun.ReasonHeld
}
