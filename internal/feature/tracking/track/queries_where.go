package track

import (
	"fmt"

	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// conditions are the parsed form of Query.Where.
type conditions []jobmatch.Condition

func parseWhere(text string) (conditions, error) {
	if text == "" {
		return nil, nil
	}
	parsed, err := jobmatch.ParseWhere(text)
	if err != nil {
		return nil, fmt.Errorf("%w: where: %w", tracking.ErrInvalid, err)
	}
	return parsed, nil
}

// verdict is the result of comparing a record with conditions.
type verdict int

const (
	differs verdict = iota
	meets
	unchecked // no condition is false, but one is about a part of the job that is not stored
)

// judge compares a record, whose public view is job.
func (all conditions) judge(r *jobrecord.Record, job *tracking.Job) verdict {
	result := meets
	for _, c := range all {
		switch {
		case (c.IsMeta && r.MetaOmitted) || (!c.IsMeta && !r.HasPayload):
			result = unchecked
		case !c.Holds(job.Payload, job.Meta):
			return differs
		}
	}
	return result
}
