package pgmigrate

import (
	"slices"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// Part is SQL for one file of another migration tool.
type Part struct {
	// Title says what it changes, in a word or two.
	Title string
	// Names identify its steps for Parts.
	Names      []string
	Statements []string
	// IsBare means that it has one statement, which cannot run in a transaction. Other parts should run in one.
	IsBare bool
}

// Parts returns the steps of Migrate that are not among those written, in their order. Each is safe to repeat, and leaves the session as it was.
func Parts(schema string, written []string) (parts []Part) {
	add := func(title string, stages ...stage) {
		part := Part{Title: title, Statements: []string{prepareBlock(schema)}}
		for _, m := range inStageOrder() {
			if slices.Contains(stages, stageOf(m)) && !slices.Contains(written, m.Name) {
				part.Names = append(part.Names, m.Name)
				part.Statements = append(part.Statements, migrationBlock(schema, m))
			}
		}
		if len(part.Names) > 0 {
			parts = append(parts, part)
		}
	}
	add("queues", queuesStage)
	if !slices.Contains(written, keyIndex.name) {
		create := pgsql.InSchema(schema, keyIndex.create("CONCURRENTLY ")) + ";\n"
		parts = append(parts, Part{Title: "key_index", Names: []string{keyIndex.name}, Statements: []string{create}, IsBare: true})
	}
	add("stores", storesStage, commentsStage)
	return parts
}
