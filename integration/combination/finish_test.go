package combination

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

// finishingType is the job type whose successes are committed with FinishInTx.
const finishingType = "finishing"

// runFinishingHost makes the test binary act as a host with a Go handler for finishingType.
func runFinishingHost() error {
	ledger, err := openLedger(os.Getenv("REPORTS"))
	if err != nil {
		return err
	}
	db, err := postgres.Open(os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	registry := core.NewRegistry()
	err = registry.Handle(finishingType, finisher{db: db.Pool, ledger: ledger}.handle)
	if err != nil {
		return err
	}
	cli.Main(cli.Options{
		Registry: registry, Transports: []transport.Transport{pgtransport.Transport()}, Databases: []database.Driver{postgres.Driver()},
	})
	return nil
}

type finisher struct {
	db     *sql.DB
	ledger *os.File
}

// handle reports a success only once it has committed.
func (f finisher) handle(ctx context.Context, job *core.Job) error {
	var commitErr, reportErr error
	result := handle(ctx, job, os.Getpid(), func(r run) {
		if r.Result == "SUCCESS" {
			commitErr = f.commit(ctx, r.Identity)
		}
		if commitErr != nil {
			r.Result = ""
		}
		reportErr = errors.Join(reportErr, appendReport(f.ledger, r))
	})
	if reportErr != nil {
		panic(reportErr)
	}
	if commitErr != nil {
		return commitErr
	}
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

// commitsAreFinal holds despite crashes and outages.
func (m model) commitsAreFinal() {
	for _, p := range m.publishes {
		if p.commits == 0 || m.mayHaveSeveralRows(p) {
			continue
		}
		if p.commits > 1 {
			m.errorf("%s committed %d times", p, p.commits)
		}
		if m.dead[p.identity] {
			m.errorf("%s committed but has a dead letter", p)
		}
		success := slices.IndexFunc(p.runs, func(r *run) bool { return r.Result == "SUCCESS" })
		if success < len(p.runs)-1 {
			m.errorf("%s ran again after its commit", p)
		}
	}
}
