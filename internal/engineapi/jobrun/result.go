package jobrun

// Split makes the engine call a bulk handler again with each half of the jobs, until it finds
// those that cause the error. For a single job, the result is cause. Split(nil) is nil.
func Split(cause error) error {
	if cause == nil {
		return nil
	}
	return SplitError{cause}
}

// SplitError is the error of Split.
type SplitError struct{ error }

func (e SplitError) Unwrap() error { return e.error }

// Nuance refines a core.Result. Package jobresult has a function for each.
type Nuance uint8

// The first three refine a deferral, and Misfit a failure.
const (
	Postponed Nuance = iota + 1
	Holds
	Throttled
	Misfit
)
