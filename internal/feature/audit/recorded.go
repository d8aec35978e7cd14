package audit

import (
	"cmp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// omitted stands for a value that is not recorded.
const omitted = "…"

// Recorded returns what the trail and the log may keep of a flag or parameter. A filter on the contents of
// jobs can name a customer, and would outlast the erasure of those jobs. So would the text of a rejection.
func Recorded(name, value string) string {
	if value == "" {
		return ""
	}
	switch name {
	case "search", "q", "text", "error", "reject":
		return omitted
	case "where":
		conditions, _ := jobmatch.ParseWhere(value) // An invalid text has none.
		fields := slicex.Map(conditions, func(c jobmatch.Condition) string { return c.Name + "=" + omitted })
		return cmp.Or(strings.Join(fields, " "), omitted)
	}
	return value
}
