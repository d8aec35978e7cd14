package status

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

// maxListed limits the other problems that the message of an incident names.
const maxListed = 30

// Incident stands for the problems that have one cause. It is the first of them, with a message that names the others.
type Incident struct {
	Problem
	Problems []string `json:"problems" nullable:"false" doc:"The ids of all its problems."`
}

// incidentOf returns the Problem.Incident of the jobs of a type that fail with a cause. An error often names its type.
func incidentOf(jobType, cause string) string {
	if len(jobType) >= 4 { // A shorter name is likely to be part of other words.
		cause = strings.ReplaceAll(cause, jobType, errtext.Placeholder)
	}
	return "error:" + digest(cause)
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// joinEffects gives the problems that follow from a lack of hosts the incident of that lack. Causes come first in all.
func joinEffects(all []Problem) {
	causeByProcess := map[string]string{}
	for i := range all {
		p := &all[i]
		isEffect := slices.Contains([]string{"no_worker", "old_backlog", "outbox_stalled", "schedule_overdue", "ticks_dropped"}, p.Kind)
		if isEffect && len(p.Processes) == 1 {
			p.Incident = cmp.Or(causeByProcess[p.Processes[0]], p.Incident)
		}
		p.Incident = cmp.Or(p.Incident, p.ID)
		if p.Kind != "host_lost" && p.Kind != "no_worker" {
			continue
		}
		for _, process := range p.Processes {
			causeByProcess[process] = p.Incident
		}
	}
}

// Group returns the problems of each incident, in the order of their first ones.
func Group(problems []Problem) (groups [][]Problem) {
	positions := map[string]int{}
	for _, p := range problems {
		i, known := positions[p.Incident]
		if !known {
			i = len(groups)
			positions[p.Incident] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// NewIncident describes some problems, of which the first is the most severe.
func NewIncident(problems []Problem) Incident {
	incident := Incident{Problem: problems[0]}
	var names, processes []string
	var deadJobs int64
	concernsAll := false
	for _, p := range problems {
		incident.Problems = append(incident.Problems, p.ID)
		incident.Since = Earlier(incident.Since, p.Since)
		processes = append(processes, p.Processes...)
		concernsAll = concernsAll || p.Processes == nil
		deadJobs += p.deadJobs
		name := p.nameBeside(incident.Problem)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	incident.Processes = nil
	if !concernsAll {
		incident.Processes = distinct(processes)
	}
	if list, query, _ := strings.Cut(incident.Page, "?"); strings.HasPrefix(query, "process=") && len(incident.Processes) > 1 {
		incident.Page = list
	}
	others := names[1:]
	if len(others) == 0 {
		return incident
	}
	incident.Message += "; also " + strings.Join(others[:min(len(others), maxListed)], ", ")
	if len(others) > maxListed {
		incident.Message += fmt.Sprintf(" and %d more", len(others)-maxListed)
	}
	if deadJobs > incident.deadJobs {
		incident.Message += "; " + count(deadJobs, "job", "jobs") + " died in all"
	}
	return incident
}

// nameBeside names p by what sets it apart from the first problem of its incident.
func (p Problem) nameBeside(first Problem) string {
	name := p.Subject
	switch {
	case p.Type != "" && p.Subject == first.Subject:
		name = strconv.Quote(p.Type)
	case p.Type != "":
		name = strconv.Quote(p.Type) + " in " + p.Subject
	}
	if p.Kind != first.Kind {
		name += " (" + p.Kind + ")"
	}
	return name
}

// Sizes returns figures that grow when the problems get worse, such as the deaths of each cause in a minute.
// None is the total of a longer period, which would grow at a steady rate too.
func Sizes(problems []Problem) map[string]int64 {
	sizes := map[string]int64{}
	for _, p := range problems {
		for name, size := range p.sizes {
			sizes[name] += size
		}
	}
	return sizes
}

// IsTotal reports whether nearly all work of a type fails, so that the problem becomes critical at a steady rate.
func IsTotal(p Problem) bool { return p.isTotal }

// HasLasted reports whether a problem has outlasted a restart or a reconnect, whoever has watched it so far.
func HasLasted(p Problem) bool { return p.hasLasted }

// Patience returns for how long a problem may be listed without a post, if it is likely to end by itself.
func Patience(p Problem) time.Duration { return p.patience }

// Earlier returns the earlier of two times, of which a zero one is unknown.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// Amend returns a copy of the summary after change has seen the problems of each incident.
func Amend(s Summary, change func(incident []Problem)) Summary {
	changed := map[string]Problem{}
	for _, incident := range Group(s.Problems) {
		change(incident)
		for _, p := range incident {
			changed[p.ID] = p
		}
	}
	s.Problems = slices.Clone(s.Problems)
	for i, p := range s.Problems {
		s.Problems[i] = changed[p.ID]
	}
	s.conclude()
	return s
}
