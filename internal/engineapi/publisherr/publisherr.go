// Package publisherr has the errors that say whether a failed publish may have stored its job.
package publisherr

import "errors"

var (
	// ErrNotStored is wrapped by the error of a message that the broker has certainly not stored; see core.NotStored.
	ErrNotStored = errors.New("not stored")
	// ErrUnconfirmed is wrapped by the error of a core.Publisher if the broker may have stored the job, or may
	// still do so. After any other error the job was not stored.
	ErrUnconfirmed = errors.New("may have been stored")
)
