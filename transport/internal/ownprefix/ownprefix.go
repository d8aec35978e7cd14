// Package ownprefix names the queues or topics that a process has beside its main one, and finds problems with them.
package ownprefix

import (
	"fmt"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Key is the own_prefix key, shared by transports that name further queues or topics for a process.
func Key() schema.Key {
	return schema.Key{Name: "own_prefix", Type: schema.Name(),
		Doc: "Starts the names of the process's own queues or topics, such as the ones for retries and dead letters, with PREFIX.from.QUEUE instead of QUEUE."}
}

// Name returns the start of the names of a queue's own objects, as in billing.from.orders. The word
// between prefix and queue keeps them apart from those of a queue that is named billing.orders. A prefix that
// is empty, or the queue's own name, changes nothing.
func Name(prefix, queue string) string {
	if prefix == "" || prefix == queue {
		return queue
	}
	return prefix + ".from." + queue
}

// UnderProducerFinding is for a process whose own objects, such as example, are named like another program's.
func UnderProducerFinding(example, producer string) transport.Finding {
	return transport.Finding{
		Check: "names", Severity: transport.SeverityWarning,
		Message:     fmt.Sprintf("the process's own names, such as %s, lie under the producer's %s", example, producer),
		Consequence: "the patterns, policies and permissions of others can match them",
		Fix:         "set own_prefix to a name of your own, once no retry or dead letter waits",
	}
}

// StrandedFinding is for jobs that wait in a process's own objects while it does not run. Another program
// may have taken its queue back.
func StrandedFinding(jobs int64, where string) transport.Finding {
	return transport.Finding{
		Check: "retries", Severity: transport.SeverityWarning,
		Message:     fmt.Sprintf("%d retries and published jobs wait in %s, and no worker of this process runs", jobs, where),
		Consequence: "another program's consumer never gets them",
		Fix:         "run the process until consumer stats shows no delayed job",
	}
}
