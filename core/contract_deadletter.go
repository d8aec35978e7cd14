package core

import "time"

// DeadRecord is a dead letter: a job that will not be retried, and the reason, such as failed, exhausted or malformed. Package
// deadletter defines its wire format.
type DeadRecord struct {
	Job    *Job    // nil when the body is not an envelope
	Raw    []byte  // the original body, if Job is nil
	Origin *Origin // the whole message, if Job is nil and it has more than a body
	// Error has at most 4 KiB of valid UTF-8.
	Error     string
	Reason    string
	At        time.Time
	Queue     string
	Process   string
	Transport string
	Source    string // Delivery.Ref; "" = none
}
