package combination

import (
	"context"
	"database/sql"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/tracking"
)

// finishingType is the job type whose successes are committed with FinishInTx.
const finishingType = "finishing"

type finisher struct {
	db   *sql.DB
	send func(report)
}

// handle reports a success only once it has committed.
func (f finisher) handle(ctx context.Context, job *core.Job) error {
	var commitErr error
	result := handle(ctx, job, run{Host: os.Getpid()}, func(r run) {
		if r.Result == "SUCCESS" {
			commitErr = f.commit(ctx, r.Identity)
		}
		if commitErr != nil {
			r.Result = ""
		}
		f.send(report{Run: &r})
	})
	if commitErr != nil {
		return commitErr
	}
	wait.Sleep(ctx, scriptOf(job).Lingers)
	return errorOf(result)
}

func (f finisher) commit(jobCtx context.Context, identity string) error {
	ctx := context.WithoutCancel(jobCtx) // an interrupted commit would have no known result
	tx, err := f.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	_, err = tx.ExecContext(ctx, "INSERT INTO commits VALUES ($1)", identity)
	if err != nil {
		return err
	}
	err = consumer.FinishInTx(jobCtx, postgres.Tx(tx))
	if err != nil {
		return err
	}
	return tx.Commit()
}

// addCommits also gives its success to a run whose host was killed between the commit and the report.
func (h *history) addCommits(identities []string) {
	for _, identity := range identities {
		p := h.find(identity)
		p.commits++
		if !p.reached(tracking.StateComplete) {
			p.runs[len(p.runs)-1].Result = "SUCCESS"
		}
	}
}

func isUnconfirmed(errorText string) bool {
	return strings.Contains(errorText, "being republished") || strings.Contains(errorText, "tracking store")
}

// commitsAreFinal holds despite crashes and outages, but two rows are two jobs.
func (m model) commitsAreFinal() {
	for _, p := range m.publishes {
		if p.commits == 0 {
			continue
		}
		reason := m.mayHaveCopy(p, time.Now())
		success := slices.IndexFunc(p.runs, func(r *run) bool { return r.Result == "SUCCESS" })
		m.expectUnless(reason, p, p.commits == 1, "%s committed %d times", p, p.commits)
		m.expectUnless(reason, p, !m.dead[p.identity], "%s committed but has a dead letter", p)
		m.expectUnless(reason, p, success == len(p.runs)-1, "%s ran again after its commit", p)
	}
}
