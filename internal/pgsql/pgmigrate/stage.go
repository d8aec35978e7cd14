package pgmigrate

import (
	"slices"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// stage is a group of migrations that commit together. The order of the stages ensures that a failure at
// any point leaves a release that works.
type stage int

const (
	// queuesStage locks tables that applications keep using, so it is the most likely to fail. It runs
	// beside the hosts of earlier releases, and must not change what they use.
	queuesStage stage = iota
	// storesStage may shut those hosts out, so it has all else that the new ones need, including the
	// conversions. It can take long, and must not lock the tables of the queues.
	storesStage
	// commentsStage has what no host needs.
	commentsStage
)

func stageOf(m pgsql.Migration) stage {
	switch m.Part() {
	case pgsql.Queues, pgsql.Keys, pgsql.Views:
		return queuesStage
	case "":
		return commentsStage
	}
	return storesStage
}

// pick returns those of the missing migrations that the stage applies. A new schema has no users, so it is created at once.
func (s stage) pick(missing []pgsql.Migration) []pgsql.Migration {
	if len(missing) == len(pgsql.Migrations()) {
		return inStageOrder()
	}
	return slices.DeleteFunc(missing, func(m pgsql.Migration) bool { return stageOf(m) != s })
}

// inStageOrder returns all migrations in the order in which they are applied.
func inStageOrder() []pgsql.Migration {
	return slices.SortedStableFunc(slices.Values(pgsql.Migrations()), func(a, b pgsql.Migration) int { return int(stageOf(a) - stageOf(b)) })
}
