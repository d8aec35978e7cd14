package postgres

import (
	"bytes"
	"slices"

	"github.com/goconsumer/consumer/core"
)

// levels are the values of the column priority, in the order of core.Priorities.
var levels = [...]int16{3, 2, 1, 0, -1}

// eachLevel is a table of levels for a FROM clause.
const eachLevel = `unnest('{3,2,1,0,-1}'::smallint[]) AS level`

// levelOf returns the column value of a priority.
func levelOf(p core.Priority) int16 {
	i := slices.Index(core.Priorities(), p)
	if i < 0 {
		return 0
	}
	return levels[i]
}

// rank returns the index of a column value in levels.
func rank(level int16) int { return int(levels[0] - level) }

// retryLevel returns the priority of a row whose body becomes next. A decoder may have found a priority
// that the row did not have.
func retryLevel(level int16, next []byte) int16 {
	if level != 0 || !bytes.Contains(next, []byte(`"priority"`)) {
		return level
	}
	job, err := core.Decode(next)
	if err != nil {
		return level
	}
	p, _ := job.Meta.Priority()
	return levelOf(p)
}

// withPriority returns a copy of a job that has its row's priority as meta.priority, so that the job keeps
// it outside the table. It returns nil if there is nothing to add.
func withPriority(job *core.Job, level int16) *core.Job {
	if level == 0 || job == nil || job.Format == core.FormatDelayQueue {
		return nil
	}
	_, set := job.Meta.Priority()
	if set {
		return nil
	}
	changed := *job
	err := changed.Meta.Set("priority", core.Priorities()[rank(level)].String())
	if err != nil {
		return nil
	}
	return &changed
}
