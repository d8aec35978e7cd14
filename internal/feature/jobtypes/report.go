package jobtypes

import (
	"slices"

	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/config"
)

// report is the stored form of a host's types.
type report []group

// group has the processes of a host that handle the same types.
type group struct {
	Processes []string `json:"processes"`
	types
}

// types has the patterns of a process's handlers, and those of its types setting.
type types struct {
	Handlers []string `json:"handlers"`
	Filters  []string `json:"filters,omitempty"`
}

func (deps Deps) typesOf(p *config.Process) types {
	registry, err := deps.Runner.Patterns(p.Name)
	if err != nil { // The host has refused to start.
		return types{}
	}
	return types{Handlers: registry.Types(), Filters: p.Types}
}

func (deps Deps) reportOf(processes []*config.Process) (r report) {
	for _, p := range processes {
		own := deps.typesOf(p)
		i := slices.IndexFunc(r, func(g group) bool { return g.equal(own) })
		if i < 0 {
			i = len(r)
			r = append(r, group{types: own})
		}
		r[i].Processes = append(r[i].Processes, p.Name)
	}
	return r
}

func (r report) of(process string) (_ types, ok bool) {
	for _, g := range r {
		if slices.Contains(g.Processes, process) {
			return g.types, true
		}
	}
	return types{}, false
}

func (t types) equal(other types) bool {
	return slices.Equal(t.Handlers, other.Handlers) && slices.Equal(t.Filters, other.Filters)
}

// names reports whether a job type would run, and a pattern other than * says so. The handler * takes any job, and
// may well refuse it.
func (t types) names(jobType string) bool {
	matches := func(pattern string) bool { return glob.Match(pattern, jobType) }
	isSpecific := func(pattern string) bool { return pattern != "*" && matches(pattern) }
	isAdmitted := len(t.Filters) == 0 || slices.ContainsFunc(t.Filters, matches)
	isNamed := slices.ContainsFunc(t.Handlers, isSpecific) || slices.ContainsFunc(t.Filters, isSpecific)
	return isAdmitted && isNamed && slices.ContainsFunc(t.Handlers, matches)
}
