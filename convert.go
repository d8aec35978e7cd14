package consumer

// The types that users read are defined in this package, and the operations return types of their own. Where both have the
// same fields, a Go conversion copies them. TestConversionsKeepEveryField checks the functions that copy the others.

// convertAll converts each element. nil stays nil, and an empty slice empty, as their JSON differs.
func convertAll[From, To any](all []From, convert func(From) To) []To {
	if all == nil {
		return nil
	}
	converted := make([]To, len(all))
	for i, element := range all {
		converted[i] = convert(element)
	}
	return converted
}
