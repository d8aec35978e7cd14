package manage

import (
	"strings"

	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// strangersTo returns the comma-separated names of the processes that share a Redis
// dead-letter list with s but consume a queue of the same name on another transport. A replay
// of s must skip their dead letters.
func strangersTo(s processes.Spec, all []processes.Spec) string {
	deadTransport := func(s processes.Spec) string {
		if s.DeadLetter.Driver == supervision.DeadRedisList && s.DeadLetter.Transport != "" {
			return s.DeadLetter.Transport
		}
		return s.Transport
	}
	var names []string
	for _, other := range all {
		if other.Transport != s.Transport && other.Queue == s.Queue && deadTransport(other) == deadTransport(s) && other.DeadLetter.Prefix == s.DeadLetter.Prefix {
			names = append(names, other.Name)
		}
	}
	return strings.Join(names, ",")
}
