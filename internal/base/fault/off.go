//go:build !faults

package fault

// Enabled reports whether this build includes fault points.
const Enabled = false

// At does nothing in ordinary builds; the compiler removes the call.
func At(Point) error { return nil }
