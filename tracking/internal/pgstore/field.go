package pgstore

import (
	"context"
	"crypto/rand"
	"crypto/sha256"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// Every write updates the terms of all fields in consumer_tracking_fields, so an index has no orphans.
// A writer that does not name a field gives its records termPending. Every lookup includes those, until
// a tracker that names the field has read them.
const termPending storage.Term = -1

const (
	missedBatch = 10_000 // pending records in one catch-up
	dropBatch   = 5000   // terms of unused fields that one compaction deletes
)

// termChanges are those of one write.
type termChanges struct {
	fields   []string // that the writer names
	outdated rowKeys

	// These describe the records with a new envelope.
	seqs  []seqRef
	keys  []string
	terms []int64 // for each of them and each of fields
}

func (c *termChanges) add(id string, slot int32, seq seqRef, record *storage.Row, existed bool) {
	if existed && (isGone(record) || record.Envelope != nil) {
		c.outdated.add(id, slot)
	}
	if isGone(record) || record.Envelope == nil {
		return
	}
	c.seqs, c.keys = append(c.seqs, seq), append(c.keys, pgsql.Text(record.Key))
	for _, term := range record.Terms {
		c.terms = append(c.terms, int64(term))
	}
}

const hasFields = "EXISTS (SELECT FROM {schema}.consumer_tracking_fields)"

var (
	deleteTerms = "DELETE FROM {schema}.consumer_tracking_terms WHERE " + accepted + " AND " + hasFields +
		" AND seq = ANY (ARRAY(SELECT found.seq FROM unnest($1::text[], $2::int[]) k(id, slot), " + jobAt("seq") + "))"

	insertTerms = `INSERT INTO {schema}.consumer_tracking_terms (seq, field, term, key)
		SELECT * FROM (SELECT ` + seqOf("seq") + `, field,
				coalesce(($4::bigint[])[(n - 1) * cardinality($3::text[]) + array_position($3::text[], field)], $5::bigint) AS term, key
			FROM {schema}.consumer_tracking_fields, unnest($1::bigint[], $2::text[]) WITH ORDINALITY k(seq, key, n) WHERE build <> '') terms
		WHERE term <> 0 AND ` + accepted + " AND " + hasFields
)

func (c *termChanges) statements() (statements []pgsql.Statement) {
	if len(c.outdated.ids) > 0 {
		statements = append(statements, pgsql.Exec(deleteTerms, c.outdated.ids, c.outdated.slots))
	}
	if len(c.seqs) > 0 {
		statements = append(statements, pgsql.Exec(insertTerms, c.seqs, c.keys, c.fields, c.terms, int64(termPending)))
	}
	return statements
}

const (
	// withTerm selects the records of the field $1 with the term $2.
	withTerm  = "FROM {schema}.consumer_tracking_terms WHERE field = $1 AND term = $2 AND term <> 0 ORDER BY seq"
	liveField = "field = $1 AND build <> ''"

	keepField      = "UPDATE {schema}.consumer_tracking_fields SET used_at = now() WHERE " + liveField + " AND used_at < now() - interval '1 hour'"
	selectCoverage = "SELECT build, below, coalesce((SELECT field " + withTerm + " LIMIT 1), '') FROM {schema}.consumer_tracking_fields WHERE " + liveField
	startBuild     = `INSERT INTO {schema}.consumer_tracking_fields (field, build, below, used_at) VALUES ($1, $2, $3, now())
		ON CONFLICT (field) DO UPDATE SET build = excluded.build, below = excluded.below, used_at = excluded.used_at`
	advanceBuild = "UPDATE {schema}.consumer_tracking_fields SET below = $4 WHERE field = $1 AND build = $2 AND below = $3"
)

// Coverage has the name of the field in Missed while there are pending records.
func (s *Store) Coverage(ctx context.Context, field string) (c storage.Coverage, err error) {
	read := pgsql.Exec(selectCoverage, storedName(field), int64(termPending)).Into(&c.Build, &c.Below, &c.Missed)
	err = pgsql.Run(ctx, s.db, pgsql.Exec(keepField, storedName(field)), read)
	return c, err
}

// StartBuild takes the write lock, so each write is either visible to the build or sees the field.
func (s *Store) StartBuild(ctx context.Context, field string) error {
	return s.runLocked(ctx, pgsql.Exec(startBuild, storedName(field), rand.Text(), int64(storage.MaxSeq)))
}

// AdvanceBuild implements storage.FieldIndexes.
func (s *Store) AdvanceBuild(ctx context.Context, field string, c storage.Coverage, below int64) (bool, error) {
	var updated int64
	err := pgsql.Run(ctx, s.db, pgsql.Statement{SQL: advanceBuild, Args: []any{storedName(field), c.Build, c.Below, below}, Affected: &updated})
	return err == nil && updated > 0, err
}

// Missed returns the oldest pending records. Lookups find the others too.
func (s *Store) Missed(ctx context.Context, c storage.Coverage) (ids []string, err error) {
	err = pgsql.Run(ctx, s.db, pgsql.Column(&ids, "SELECT key "+withTerm+" LIMIT $3", c.Missed, int64(termPending), int64(missedBatch)))
	for i, key := range ids {
		ids[i] = storage.IDOf(pgsql.FromText(key))
	}
	return ids, err
}

// ClearMissed has nothing to do, because SetTerms has replaced termPending.
func (*Store) ClearMissed(context.Context, string, storage.Coverage) error { return nil }

var setTerms = `WITH unchanged AS (
		SELECT found.seq, k.term, k.key FROM unnest($2::text[], $3::int[], $4::bytea[], $5::bigint[], $6::text[]) k(id, slot, hash, term, key),
			` + jobAt("seq, job") + `
		WHERE sha256(convert_to(found.job, 'UTF8')) = k.hash AND EXISTS (SELECT FROM {schema}.consumer_tracking_fields WHERE ` + liveField + `)
	), absent AS (
		DELETE FROM {schema}.consumer_tracking_terms WHERE field = $1 AND seq = ANY (ARRAY(SELECT seq FROM unchanged WHERE term = 0))
	)
	INSERT INTO {schema}.consumer_tracking_terms (seq, field, term, key) SELECT seq, $1, term, key FROM unchanged WHERE term <> 0
	ON CONFLICT (seq, field) DO UPDATE SET term = excluded.term`

// SetTerms implements storage.FieldIndexes.
func (s *Store) SetTerms(ctx context.Context, field string, postings []storage.Posting) error {
	var rows rowKeys
	var hashes [][]byte
	var terms []int64
	var keys []string
	for _, p := range postings {
		hash := sha256.Sum256([]byte(pgsql.Text(string(p.Envelope))))
		rows.addKey(p.Key)
		hashes, terms, keys = append(hashes, hash[:]), append(terms, int64(p.Term)), append(keys, pgsql.Text(p.Key))
	}
	return s.runLocked(ctx, pgsql.Exec(setTerms, storedName(field), rows.ids, rows.slots, hashes, terms, keys))
}

// Find reads the state of the index with its terms, in one snapshot.
func (s *Store) Find(ctx context.Context, field string, term storage.Term, r storage.Range) (found []storage.Listed, err error) {
	after, order := seqOrder(r, "$3")
	sql := `SELECT coalesce(listed.key, ''), coalesce(listed.seq, 0)
		FROM {schema}.consumer_tracking_fields f CROSS JOIN unnest($2::bigint[]) wanted(term)
		LEFT JOIN LATERAL (SELECT key, seq FROM {schema}.consumer_tracking_terms
			WHERE field = $1 AND term = wanted.term AND term <> 0 AND ` + after + order + ` LIMIT $4) listed ON true
		WHERE f.` + liveField + " AND below = 0"
	terms := []int64{int64(term), int64(storage.TermUnknown), int64(termPending)}
	var listed storage.Listed
	var isBuilt bool
	err = pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(sql, storedName(field), terms, r.From, int64(r.Limit)), []any{&listed.Key, &listed.Seq}, func() {
		isBuilt = true
		if listed.Seq != 0 {
			found = append(found, storage.Listed{Key: pgsql.FromText(listed.Key), Seq: listed.Seq})
		}
	}))
	if err == nil && !isBuilt {
		return nil, storage.ErrNotCovered
	}
	return r.First(found), err
}

// Sample returns none, because it serves to find orphans.
func (*Store) Sample(context.Context, string, int) ([]storage.Listed, error) { return nil, nil }

// Unlist has nothing to do.
func (*Store) Unlist(context.Context, string, []storage.Listed) error { return nil }

const (
	isUnused        = "used_at < now() - interval '25 hours'" // used_at is up to an hour behind
	findUnusedField = "SELECT EXISTS (SELECT FROM {schema}.consumer_tracking_fields WHERE " + isUnused + ")"
	retireFields    = "UPDATE {schema}.consumer_tracking_fields SET build = '' WHERE build <> '' AND " + isUnused
	termsOfField    = "SELECT ctid FROM {schema}.consumer_tracking_terms WHERE field = f.field AND term <> 0 ORDER BY term, seq"
	dropTerms       = `DELETE FROM {schema}.consumer_tracking_terms WHERE ctid = ANY (ARRAY(
		SELECT t.ctid FROM {schema}.consumer_tracking_fields f, LATERAL (` + termsOfField + ` LIMIT $1) t WHERE build = ''))`
	dropFields = "DELETE FROM {schema}.consumer_tracking_fields f WHERE build = '' AND (" + termsOfField + " LIMIT 1) IS NULL"
)

// dropUnusedFields stops the upkeep of the indexes that no tracker has named for a day, and deletes a part of them.
func (s *Store) dropUnusedFields(ctx context.Context) error {
	return s.runLocked(ctx, pgsql.Exec(retireFields), pgsql.Exec(dropTerms, int64(dropBatch)), pgsql.Exec(dropFields))
}
