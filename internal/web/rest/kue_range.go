package rest

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

// maxMerged limits how deep a range may reach into a listing that merges two states.
const maxMerged = 10_000

// kueRangePath matches [[TYPE/]STATE/]FROM..TO[/ORDER], and FROM/to/TO as in Vert.x Kue.
var kueRangePath = regexp.MustCompile(`(?i)^(?:(?:([^/]+)/)?([^/]+)/)?(-?\d{1,9})(?:\.\.|/to/)(-?\d{1,9})(?:/(asc|desc))?/?$`)

// kueRange selects jobs by position. Both ends are inclusive, and -1 is the last job.
type kueRange struct {
	jobType   string
	states    []tracking.State // nil = all
	from, to  int
	ascending bool
}

// parseKueRange reads a path that is still escaped, because a type may contain a slash.
func parseKueRange(path string) (r kueRange, err error) {
	match := kueRangePath.FindStringSubmatch(path)
	if match == nil {
		return r, badRequest("%q is not a range of the form [[TYPE/]STATE/]FROM..TO[/asc|/desc]", path)
	}
	r.from, _ = strconv.Atoi(match[3]) // the pattern admits only numbers that fit
	r.to, _ = strconv.Atoi(match[4])
	r.ascending = !strings.EqualFold(match[5], "desc")
	r.jobType, err = url.PathUnescape(match[1])
	if err != nil {
		return r, badRequest("type: %s", err)
	}
	if match[2] != "" {
		r.states, err = parseKueState(match[2])
	}
	return r, err
}

// bounds returns the range as slice indexes among n jobs.
func (r kueRange) bounds(n int) (start, end int) {
	if r.from < 0 {
		r.from += n
	}
	if r.to < 0 {
		r.to += n
	}
	start = min(max(r.from, 0), n)
	return start, min(max(r.to+1, start), n)
}

// total adds the counts of some states, or of all if states is nil.
func total(counts map[tracking.State]int64, states []tracking.State) (sum int) {
	for state, n := range counts {
		if states == nil || slices.Contains(states, state) {
			sum += int(n)
		}
	}
	return sum
}

func kueList(r *http.Request, jobs *manage.Jobs) (any, error) {
	selected, err := parseKueRange(strings.TrimPrefix(r.URL.EscapedPath(), "/kue/jobs/"))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, out *listWriter) error {
		return selected.each(ctx, jobs, func(job tracking.Job) error { return out.add(newKueJob(job)) })
	}, nil
}

func (r kueRange) each(ctx context.Context, jobs *manage.Jobs, visit func(tracking.Job) error) error {
	counts, err := jobs.Queries.Counts(ctx, "", r.jobType)
	start, end := r.bounds(total(counts, r.states))
	query := tracking.Query{Type: r.jobType, Ascending: r.ascending, Offset: start, Limit: end - start}
	switch {
	case err != nil || start == end:
		return err
	case query.Limit > track.MaxPageSize:
		return badRequest("the range holds %d jobs; the limit is %d", query.Limit, track.MaxPageSize)
	case len(r.states) > 1:
		return r.merge(ctx, jobs, start, end, visit)
	case len(r.states) == 1:
		query.State = r.states[0]
	}
	reader := jobReader{jobs: jobs, query: query}
	return reader.each(ctx, visit)
}

// merge lists several states as one.
func (r kueRange) merge(ctx context.Context, jobs *manage.Jobs, start, end int, visit func(tracking.Job) error) error {
	if end > maxMerged {
		return badRequest("a range of delayed jobs must end before position %d: use /api/v1/jobs for more", maxMerged)
	}
	readers := make([]*jobReader, len(r.states))
	for i, state := range r.states {
		readers[i] = &jobReader{jobs: jobs, query: tracking.Query{Type: r.jobType, State: state, Ascending: r.ascending, Limit: end}}
	}
	for position := range end {
		var next *jobReader
		for _, reader := range readers {
			if err := reader.fill(ctx); err != nil {
				return err
			}
			if len(reader.chunk) > 0 && (next == nil || (reader.chunk[0].Seq < next.chunk[0].Seq) == r.ascending) {
				next = reader
			}
		}
		if next == nil {
			break
		}
		if position >= start {
			if err := visit(next.chunk[0]); err != nil {
				return err
			}
		}
		next.chunk = next.chunk[1:]
	}
	return nil
}
