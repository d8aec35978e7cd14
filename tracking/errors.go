package tracking

import "errors"

var (
	// ErrDisabled is returned by job operations when tracking is not configured.
	ErrDisabled = errors.New("job tracking is off: add a tracking section to the configuration, or in Go pass consumer.WithState and not consumer.WithoutStores")
	// ErrNotFound means that the job was never recorded, was removed or has expired.
	ErrNotFound = errors.New("job not found")
	// ErrWrongState means that the job's current state does not allow the operation.
	ErrWrongState = errors.New("operation not allowed")
	// ErrAmbiguous means that several processes have a job with the id; see consumer.Client.In.
	ErrAmbiguous = errors.New("ambiguous job id")
	// ErrInvalid means that an argument, such as a cursor, state or report, is not valid.
	ErrInvalid = errors.New("invalid argument")
	// ErrFailed is returned by Wait for a job that is dead or was discarded.
	ErrFailed = errors.New("job did not complete")
	// ErrOutcomeUnknown comes with ErrFailed for a job that is lost, and so may have succeeded.
	ErrOutcomeUnknown = errors.New("its outcome is unknown")
)
