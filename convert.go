package consumer

import "github.com/goconsumer/consumer/internal/base/slicex"

// The types that users read are defined in this package, and the operations return types of their own. Where both have the
// same fields, a Go conversion copies them. TestConversionsKeepEveryField checks the functions that copy the others.

// convertAll converts each element. nil stays nil, and an empty slice empty, as their JSON differs.
func convertAll[From, To any](all []From, convert func(From) To) []To {
	if all == nil {
		return nil
	}
	return slicex.Map(all, convert)
}
