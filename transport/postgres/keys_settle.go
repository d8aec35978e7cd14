package postgres

import (
	"bytes"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
)

const (
	// holdRow is retryRow for a job that stays at the front of its key.
	holdRow = `UPDATE {schema}.consumer_jobs SET owner = NULL, crashes = 0, reviewed = true, body = coalesce($3, body), direct = direct AND $3 IS NULL
		WHERE id = $1 AND claim = $2 AND owner <> 0`

	// freeKeys gives a turn to the ordering keys $1 that are still under the claims $2.
	freeKeys = `UPDATE {schema}.consumer_job_keys SET claim = NULL, held_job = NULL, blocked_at = NULL, turn_at = clock_timestamp()
		WHERE id = ANY ($1) AND ((id, claim) IN (SELECT * FROM unnest($1::uuid[], $2::bigint[]))) IS TRUE`

	// returnToKey is for the key $1 of a job that has returned to its front. $2 is the claim of an ordering key, $3 the rest
	// in microseconds, $4 the job's id unless it was only requeued, and $5 whether it has failed.
	returnToKey = `UPDATE {schema}.consumer_job_keys SET claim = NULL, idle = false, held_job = coalesce($4, held_job),
			blocked_at = CASE WHEN $5::boolean THEN coalesce(blocked_at, now()) ELSE blocked_at END,
			turn_at = CASE WHEN $3::bigint > 0 THEN clock_timestamp() + $3 * interval '1 microsecond' WHEN idle OR claim IS NOT NULL THEN ` + firstTurn + ` ELSE turn_at END
		WHERE id = $1 AND claim IS NOT DISTINCT FROM $2::bigint AND (claim IS NOT NULL OR idle OR $3 > 0)`

	// freeKeyWithoutJob is freeKeys for a key whose running job $3 is gone.
	freeKeyWithoutJob = `UPDATE {schema}.consumer_job_keys SET claim = NULL, turn_at = clock_timestamp()
		WHERE id = $1 AND claim = $2 AND NOT EXISTS (SELECT FROM {schema}.consumer_jobs WHERE id = $3 AND claim = $2 AND owner <> 0)`

	deleteClaims = `DELETE FROM {schema}.consumer_job_claims WHERE ctid = ANY (ARRAY(
		SELECT claim.ctid FROM unnest($2::bigint[]) AS ended, LATERAL (SELECT ctid FROM {schema}.consumer_job_claims WHERE queue = $1 AND id = ended OFFSET 0) claim))`
)

// returnsToKey reports whether the job stays filed.
func (item *settlement) returnsToKey() bool {
	return item.row.keyClaim != nil && (item.Verdict == core.VerdictRelease || item.KeepsPosition && item.row.isOrdered)
}

// keyStatements follow those that settle the jobs of a keyed queue.
func (s *source) keyStatements(all []*settlement) (statements []pgsql.Statement) {
	items := slices.DeleteFunc(slices.Clone(all), func(item *settlement) bool { return item.refusal != nil })
	// Publishers lock keys in this order too.
	slices.SortFunc(items, func(a, b *settlement) int { return bytes.Compare(a.row.key[:], b.row.key[:]) })
	var freed []keyID
	var claims []int64
	var previous *settlement
	for _, item := range items {
		switch {
		case item.returnsToKey():
			isRepeat := previous != nil && previous.row.key == item.row.key && previous.Delay >= item.Delay
			if !isRepeat {
				statements = append(statements, returnStatement(item))
				previous = item
			}
		case item.row.isOrdered:
			freed = append(freed, item.row.key)
			claims = append(claims, item.row.claim)
		}
	}
	if len(freed) > 0 {
		statements = append(statements, pgsql.Exec(freeKeys, freed, claims))
		statements = append(statements, tidy(freed, 1.0/jobsPerAdvance, new(int64))...)
	}
	ended := endedClaims(items)
	if len(ended) > 0 {
		statements = append(statements, pgsql.Exec(deleteClaims, s.binding.Queue, ended))
	}
	return statements
}

func returnStatement(item *settlement) pgsql.Statement {
	var claim *int64
	if item.row.isOrdered {
		claim = &item.row.claim
	}
	var heldJob *string
	if item.Verdict != core.VerdictRelease {
		heldJob = new(pgsql.Text(keyqueue.JobID(item.Next)))
	}
	return pgsql.Exec(returnToKey, item.row.key, claim, microseconds(item.Delay), heldJob, item.Verdict == core.VerdictRetry)
}

// endedClaims returns the claims that have no unsettled job beside these.
func endedClaims(items []*settlement) (tokens []int64) {
	counts := map[*keyClaim]int64{}
	for _, item := range items {
		claim := item.row.keyClaim
		counts[claim]++
		if counts[claim] == claim.unsettled.Load() {
			tokens = append(tokens, item.row.claim)
		}
	}
	return tokens
}
