package observe

import (
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/core"
)

const describedKeys = 3

// DescribeWaiting names the reason and the busiest keys in one line. quote makes a key safe to print.
func DescribeWaiting(r core.WaitingReason, quote func(string) string) string {
	var keys []string
	for _, k := range r.Keys[:min(len(r.Keys), describedKeys)] {
		keys = append(keys, fmt.Sprintf("%s (%d)", quote(k.Key), k.Jobs))
	}
	text := fmt.Sprintf("%d waiting (%s)", r.Jobs, r.Reason)
	if len(keys) > 0 {
		text += ", most for " + strings.Join(keys, ", ")
	}
	return text
}
