package status

import (
	"slices"
	"strconv"
	"strings"
)

// WithoutDetails returns a problem whose texts have nothing from a job but its type: no id, key or error.
// It builds them anew, so that a new kind of problem needs no care.
func WithoutDetails(p Problem) Problem {
	plain := Problem{
		ID: p.ID, Kind: p.Kind, Severity: p.Severity, Processes: p.Processes, Type: p.Type, Incident: p.Incident,
		Message: "there is a problem of the kind " + p.Kind, Remedy: "an operator can see its details", Command: command("status"),
		sizes: p.sizes, isTotal: p.isTotal, hasLasted: p.hasLasted, patience: p.patience, Since: p.Since, SilencedUntil: p.SilencedUntil,
	}
	if p.Type != "" {
		plain.Message += " with jobs of the type " + strconv.Quote(p.Type)
	}
	if len(p.Processes) > 0 {
		plain.Message += " in " + strings.Join(p.Processes, ", ")
	}
	if slices.Contains(p.Processes, p.Subject) {
		plain.Subject = p.Subject
	}
	plain.Page, _, _ = strings.Cut(p.Page, "?")
	// The page of one job or workflow needs its id, so the list stands in for it.
	if plain.Page == page("job") || plain.Page == page("workflow") {
		plain.Page += "s"
	}
	return plain
}
