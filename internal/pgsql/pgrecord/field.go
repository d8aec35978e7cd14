package pgrecord

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// FieldKey returns the expression that filters compare, given an expression for the field's path. It is
// empty for a job whose value SQL cannot know.
func FieldKey(field jobmatch.Field, path string) string {
	isStored := "has_payload"
	if field.IsMeta {
		isStored = "has_meta"
	}
	return fmt.Sprintf(`{schema}.consumer_field_key(CASE WHEN %s AND exact_job IS NULL THEN job #> %s ELSE '""' END)`, isStored, path)
}

// FieldPath returns the path of a field in the column job.
func FieldPath(field jobmatch.Field) []string {
	root := "payload"
	if field.IsMeta {
		root = "meta"
	}
	return append([]string{root}, field.Path()...)
}

// FieldIndex is the index for a field of tracking.index.
type FieldIndex struct{ Field jobmatch.Field }

// Name is short enough for any field.
func (i FieldIndex) Name() string {
	hash := sha256.Sum256([]byte(i.Field.Name))
	return "consumer_tracking_field_" + hex.EncodeToString(hash[:6])
}

// Key is FieldKey with a constant path. Only a query with this very expression uses the index.
func (i FieldIndex) Key() string {
	var steps []string
	for _, step := range FieldPath(i.Field) {
		steps = append(steps, pgsql.Literal(step))
	}
	return FieldKey(i.Field, "ARRAY["+strings.Join(steps, ", ")+"]")
}

// Create returns the statement that builds the index. mode is "" or "CONCURRENTLY ".
func (i FieldIndex) Create(mode string) string {
	return fmt.Sprintf("CREATE INDEX %sIF NOT EXISTS %s ON {schema}.%s (%s, seq) WHERE %s", mode, i.Name(), Table, i.Key(), InFieldIndex)
}

// InFieldIndex is the condition of each FieldIndex.
const InFieldIndex = "NOT removed"

// CanReadJSON returns a statement that tells whether the database's encoding allows the operators of JSON.
func CanReadJSON(can *bool) pgsql.Statement {
	return pgsql.Exec("SELECT getdatabaseencoding() = 'UTF8'").Into(can)
}

// MissingIndexes returns those that a migration would build.
func MissingIndexes(ctx context.Context, db pgsql.DB, fields []jobmatch.Field) (missing []FieldIndex, err error) {
	var canReadJSON bool
	var usable []string
	err = pgsql.Run(ctx, db, CanReadJSON(&canReadJSON), pgsql.UsableIndexes(&usable, db.Schema(), Table))
	if err != nil || !canReadJSON {
		return nil, err
	}
	for _, field := range fields {
		index := FieldIndex{Field: field}
		if !slices.Contains(usable, index.Name()) {
			missing = append(missing, index)
		}
	}
	return missing, nil
}
