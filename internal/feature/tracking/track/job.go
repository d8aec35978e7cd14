package track

import (
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/tracking"
)

// parseState reads a state's name or its label, in any case.
func parseState(name string) (tracking.State, error) {
	word := strings.ToLower(name)
	var labels []string
	for _, state := range tracking.States() {
		if word == string(state) || word == state.Label() {
			return state, nil
		}
		labels = append(labels, state.Label())
	}
	return "", fmt.Errorf("%w: state %q is not one of %s", tracking.ErrInvalid, name, strings.Join(labels, ", "))
}
