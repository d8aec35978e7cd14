package pgmigrate

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	stepsConverted = "009_state_converted"
	oldLists       = "consumer_workflow_long_lists"
	stepsBatch     = 2000
)

//go:embed sql/convert_steps.sql
var convertStepsSQL string

// convertSteps starts at the first step. Converting one again changes nothing.
func convertSteps(ctx context.Context, tx *pgsql.Tx, advance func(rows int64)) error {
	run := ""
	step := int64(-1)
	for {
		found := false
		err := tx.Send(ctx, pgsql.Statement{SQL: convertStepsSQL, Args: []any{run, step, int64(stepsBatch)}, Each: func(row pgsql.Row) error {
			found = true
			return row.Scan(&run, &step)
		}})
		if err != nil || !found {
			return err
		}
		advance(stepsBatch)
	}
}

// convertAllSteps is convertSteps as one statement of a script.
func convertAllSteps() string {
	const block = "DO $$\nBEGIN\nIF to_regclass('%s') IS NOT NULL THEN\nEXECUTE $sql$\n%s$sql$ USING ''::text, -1, NULL::bigint;\nEND IF;\nEND\n$$;\n"
	return fmt.Sprintf(block, oldLists, strings.TrimSpace(convertStepsSQL)+"\n")
}
