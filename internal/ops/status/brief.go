package status

import (
	"cmp"
	"slices"
)

// quoteNothing are the kinds whose texts have only our own words, figures and the names in the config, unless a
// problem has a brief.
var quoteNothing = []string{
	"store_filling", "connections_low", "host_lost", "no_worker", "previous_address", "unknown_queue", "slots_busy",
	"outbox_stalled", "workflows_stalled", "config_differs", "few_partitions",
}

// namedByApplication are the kinds whose subject is a workflow or a schedule, which may be named after a customer.
var namedByApplication = []string{"workflows_failed", "schedule_overdue", "schedule_failing", "ticks_dropped"}

// Brief returns a problem as a post describes it by default: with its figures and its remedy, but no error, key or
// job id. A problem that has no such description gets that of WithoutDetails.
func Brief(p Problem) Problem {
	brief := WithoutDetails(p)
	switch {
	case p.brief != "":
		brief.Message = p.brief
		brief.Remedy = cmp.Or(p.briefRemedy, p.Remedy)
		if !slices.Contains(namedByApplication, p.Kind) {
			brief.Subject = p.Subject
		}
	case slices.Contains(quoteNothing, p.Kind):
		brief = p
	}
	brief.isBrief = true
	return brief
}

// IsBrief reports whether a problem comes from Brief.
func IsBrief(p Problem) bool { return p.isBrief }

// say sets the message to a statement, and then quotes an error, which the brief leaves out.
func (p *Problem) say(statement, quoted string) {
	p.brief = statement
	p.Message = statement + ": " + quoted
}

// add appends a clause that quotes nothing to the message and the brief.
func (p *Problem) add(clause string) {
	p.Message += clause
	if p.brief != "" {
		p.brief += clause
	}
}
