package brokerops

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Tx is an open transaction of an application.
type Tx struct {
	Exec core.ExecFunc
	// Query returns the one text that a statement selects. It may be nil.
	Query func(ctx context.Context, query string, args ...any) (string, error)
}

// Transaction is a Tx on the tables of a driver. It uses no other connection, and locks no row that hosts need.
type Transaction interface {
	// Port returns a port that inserts into b's queue. Unless duplicate is nil, the port leaves out a job whose unique key
	// it sees taken, and passes on the job's position in its batch and the id of the first job. That needs Tx.Query.
	Port(b core.Binding, duplicate func(position int, firstID string)) (core.PublishPort, error)
	// Find returns what the transaction sees of a job id. It needs Tx.Query.
	Find(ctx context.Context, jobID string) (Found, error)
	// Request stores a request for the hosts of b's queue.
	Request(ctx context.Context, b core.Binding, r Request) error
}

// Found has the records of a job id, and the unreviewed jobs that may have it.
type Found struct {
	Records []FoundRecord
	Rows    []FoundRow
}

// FoundRecord is a part of a tracking record.
type FoundRecord struct {
	Process, State string
	Cancelled      bool
	Revision       int64
}

// FoundRow is an inserted job.
type FoundRow struct {
	Queue string
	Body  []byte
	Due   time.Time
}

// RequestKind says what a Request asks for. The values are stored.
type RequestKind string

// The kinds of requests.
const (
	// CancelRequest also keeps workers from starting a job with its id, until it is carried out.
	CancelRequest   RequestKind = "cancel"
	WorkflowRequest RequestKind = "workflow"
)

// Request is a change that an application has committed, and that is yet to be carried out.
type Request struct {
	Kind RequestKind
	// Subject is the id of the job or workflow. Only Transaction.Request reads it.
	Subject string
	Body    []byte
}

// RequestFilter selects requests. An empty field matches all.
type RequestFilter struct {
	Queue   string
	Kind    RequestKind
	Subject string
	// InTurns selects none while another host has those of the queue.
	InTurns bool
}
