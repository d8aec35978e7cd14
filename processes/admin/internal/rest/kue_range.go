package rest

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/ops"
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
	if r.jobType, err = url.PathUnescape(match[1]); err != nil {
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

func kueList(r *http.Request, jobs *ops.Jobs) (any, error) {
	selected, err := parseKueRange(strings.TrimPrefix(r.URL.EscapedPath(), "/kue/jobs/"))
	if err != nil {
		return nil, err
	}
	found, err := selected.load(r.Context(), jobs)
	body := []kueJob{}
	for _, job := range found {
		body = append(body, newKueJob(job))
	}
	return body, err
}

func (r kueRange) load(ctx context.Context, jobs *ops.Jobs) ([]tracking.Job, error) {
	counts, err := jobs.Counts(ctx, "", r.jobType)
	start, end := r.bounds(total(counts, r.states))
	query := tracking.Query{Type: r.jobType, Ascending: r.ascending, Offset: start, Limit: end - start}
	switch {
	case err != nil || start == end:
		return nil, err
	case query.Limit > tracking.MaxPageSize:
		return nil, badRequest("the range holds %d jobs; the limit is %d", query.Limit, tracking.MaxPageSize)
	case len(r.states) > 1:
		return r.merge(ctx, jobs, start, end)
	case len(r.states) == 1:
		query.State = r.states[0]
	}
	found, err := jobs.List(ctx, query)
	return found.Jobs, err
}

// merge lists several states as one.
func (r kueRange) merge(ctx context.Context, jobs *ops.Jobs, start, end int) ([]tracking.Job, error) {
	if end > maxMerged {
		return nil, badRequest("a range of delayed jobs must end before position %d: use /api/v1/jobs for more", maxMerged)
	}
	var all []tracking.Job
	for _, state := range r.states {
		query := tracking.Query{Type: r.jobType, State: state, Ascending: r.ascending, Limit: min(end, tracking.MaxPageSize)}
		for read := 0; read == 0 || read < end && query.Cursor != ""; read += query.Limit {
			found, err := jobs.List(ctx, query)
			if err != nil {
				return nil, err
			}
			all, query.Cursor = append(all, found.Jobs...), found.Next
		}
	}
	slices.SortFunc(all, func(a, b tracking.Job) int { return cmp.Compare(a.Seq, b.Seq) })
	if !r.ascending {
		slices.Reverse(all)
	}
	return all[min(start, len(all)):min(end, len(all))], nil
}
