package core

// Waiting describes the due jobs of a process that a limit or circuit breaker holds back, on all hosts.
type Waiting struct {
	Jobs          int64           `json:"jobs"`
	OldestSeconds float64         `json:"oldest_seconds" doc:"Time since the oldest of them became due."`
	Reasons       []WaitingReason `json:"reasons" nullable:"false" doc:"Most jobs first."`
}

// WaitingReason describes the jobs that wait for one reason.
type WaitingReason struct {
	Reason        string       `json:"reason" example:"rate limit"`
	Jobs          int64        `json:"jobs"`
	OldestSeconds float64      `json:"oldest_seconds"`
	Postponed     int64        `json:"postponed" doc:"Those of the jobs that are at the broker. The others are in a worker."`
	Keys          []WaitingKey `json:"keys" nullable:"false" doc:"Up to 50 job types or meta values, most jobs first. Empty without by."`
}

// WaitingKey describes the jobs of one job type or meta value that wait for one reason.
type WaitingKey struct {
	Key           string  `json:"key" doc:"Cut to 100 bytes."`
	Jobs          int64   `json:"jobs"`
	OldestSeconds float64 `json:"oldest_seconds"`
	Postponed     int64   `json:"postponed"`
}
